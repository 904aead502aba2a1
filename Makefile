# Versions are only in the go.mod files and in go.tools.mod.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.PHONY: $(shell sed -n 's/^\([a-z0-9-]*\):.*## .*/\1/p' Makefile)

export CGO_ENABLED := 0
# What is neither shipped nor measured compiles a third faster: without inlining and debug
# information, and with fewer garbage collections. go vet is left to make lint.
QUICK := demo dev demo-kind test generate lint verify e2e e2e-kind
$(QUICK): export GOFLAGS := $(shell go env GOFLAGS) -vet=off '-gcflags=all=-l -dwarf=false' -gcflags=std=-dwarf=false
$(QUICK): export GOGC ?= 400
lint: export GOMEMLIMIT ?= 4GiB
# Builds a tool into bin/tools. go tool ignores -gcflags, and would compile shared packages again.
TOOL := build -ldflags="-s -w" -o "$(CURDIR)/bin/tools/"
# Finds, downloads or builds the programs of the control plane. KUBERNETES is a minor version, such as 1.30.
ASSETS = KUBEBUILDER_ASSETS="$$(go -C test run ./controlplane $(if $(KUBERNETES),-kubernetes=$(KUBERNETES)))"; export KUBEBUILDER_ASSETS
# Leaves out the line for each module that is downloaded.
QUIET = 2> >(grep --line-buffered -v '^go: downloading' >&2)
TEST = test -json -timeout 40m
# Builds a program of the module test.
program = go -C test build -ldflags="-s -w" -o ../bin/$(1) ./$(1) $(QUIET)
COMPILING = echo "compiling, which takes a few minutes the first time" >&2

help: ## List the targets.
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  make %-9s %s\n", $$1, $$2 }' Makefile

##@ Use it

demo: ## Show the webhook and the controller at work on a local control plane.
	@$(ASSETS); $(COMPILING); $(call program,demo); exec bin/demo

dev: ## Run a local cluster until Ctrl-C. CRDS=DIR uses other CRDs, REQUIRE_FORMAT=1 forbids guessed formats.
	@$(ASSETS); $(COMPILING); $(call program,dev); exec bin/dev -crds "$(CRDS)" $(if $(REQUIRE_FORMAT),-require-format=$(REQUIRE_FORMAT))

demo-kind: ## Reinstall the workers of a kind cluster. Needs docker, kind and kubectl.
	@test/kind/demo.sh

build: ## Build the programs into bin/.
	go build -ldflags="-s -w" -o bin/ ./cmd/...

image: ## Build the container image IMAGE with docker.
	GOOS=linux go build -ldflags="-s -w" -o bin/image/webhook ./cmd/webhook
	docker build -t $(or $(IMAGE),hostformat:latest) .

release: ## Write what people install into dist/: make release VERSION=v1.2.3 IMAGE=registry.example.com/hostformat URL=https://… [PLATFORMS=linux/amd64]
	@VERSION="$(VERSION)" IMAGE="$(IMAGE)" URL="$(URL)" PLATFORMS="$(PLATFORMS)" release/build.sh

##@ Change it

# test/certmanager has no tests, and 450 dependencies that nothing else needs.
test: ## Run all tests but the long ones, on a local control plane. Needs no cluster.
	@$(ASSETS); unset KUBECONFIG; $(call program,report); { \
		status=0; for module in . example test; do \
			go -C $$module $(TEST) $$(go -C $$module list -find ./... | grep -v /certmanager) || status=1; \
		done; exit $$status; } $(QUIET) | bin/report

generate: ## Generate deepcopy functions and CRDs.
	@rm -f manifests/crds/unbounded-cloud.io_*.yaml
	@go $(TOOL) tool $(QUIET)
	bin/tools/controller-gen object paths=./api/...
	bin/tools/controller-gen crd paths=./api/... output:crd:dir=manifests/crds

lint: ## Run the linters. Their first build takes a few minutes.
	@go -C test $(TOOL) github.com/rhysd/actionlint/cmd/actionlint $(QUIET)
	@go $(TOOL) -modfile=go.tools.mod github.com/golangci/golangci-lint/v2/cmd/golangci-lint $(QUIET)
	bin/tools/actionlint -shellcheck= .github/workflows/*.yml
	bin/tools/golangci-lint run ./...
	cd test; ../bin/tools/golangci-lint run ./...
	cd example; ../bin/tools/golangci-lint run --enable-only=govet ./...

verify: ## Check promises, generated files, modules, lint and vulnerabilities.
	@go $(TOOL) -modfile=go.tools.mod golang.org/x/exp/cmd/apidiff github.com/google/go-licenses/v2 $(QUIET)
	@$(call program,promises); bin/promises
	@sums() { sha256sum api/*/* manifests/crds/*; }; before="$$(sums)"; $(MAKE) generate; \
		diff <(echo "$$before") <(sums) || { echo "these files were out of date and have been generated again: commit them"; exit 1; }
	for module in . example test; do go -C $$module mod tidy -diff; done
	@$(MAKE) lint
	@out="$$(bin/tools/go-licenses check ./cmd/... --allowed_licenses=Apache-2.0,BSD-2-Clause,BSD-3-Clause,ISC,MIT 2>&1)" || { echo "$$out"; exit 1; }
	@if curl --silent --fail --head --max-time 20 --output /dev/null https://vuln.go.dev/index/db.json; then \
		go run -modfile=go.tools.mod golang.org/x/vuln/cmd/govulncheck ./...; else echo "govulncheck: skipped, since the vulnerability database cannot be reached"; fi

##@ Prove it

e2e: ## Run test/e2e in the cluster of KUBECONFIG or, without one, on a local control plane (KUBERNETES=1.30).
	@$(ASSETS); $(if $(KUBERNETES),unset KUBECONFIG;) $(call program,report); \
		HOSTFORMAT_E2E_CLUSTER=1 go -C test $(TEST) -count=1 ./e2e $(QUIET) | bin/report

e2e-kind: ## Run the tests that need running pods and real nodes on a kind cluster. Needs docker, kind and kubectl.
	@$(MAKE) image IMAGE=hostformat:latest
	@$(ASSETS); test/e2e/kind.sh

bench: ## Compare writes with and without the webhook (a few minutes; ROUNDS=800 is more exact).
	@$(ASSETS); $(call program,performance); GOGC=100 exec bin/performance -rounds="$(or $(ROUNDS),300)"

proof: ## Run the long tests (an hour). docs/reliability.md has their results.
	@$(ASSETS); unset KUBECONFIG; HOSTFORMAT_PROOF=1 go -C test test -vet=off -p 1 -count=1 -timeout 3h -v ./e2e ./faults ./metal3 \
		| grep -a --line-buffered '^[a-z0-9]*: \|^ *--- FAIL\|^ok\|^FAIL'
