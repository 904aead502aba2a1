#!/usr/bin/env bash
# Runs the tests that need a kind cluster, in two parts. Name one to run only that:
#
#   pods   the tests of this folder, with cert-manager and hostformat in the cluster
#   nodes  the tests of provider/kind and test/kind, which reinstall the workers
#
# More arguments go to go test. After a failure, the logs of the cluster are kept.
set -euo pipefail
cd "$(dirname "$0")/../.."
parts="pods nodes"
case ${1:-} in pods | nodes) parts=$1 && shift ;; esac
cluster=hostformat.e2e # so each Machine and Node has a dot in its name
. test/kind/cluster.sh

say() { echo "e2e-kind: ${SECONDS}s: $*"; }

finish() {
	if [ "$?" != 0 ]; then
		logs=$(mktemp -d)
		kind export logs --name "$cluster" "$logs" > /dev/null 2>&1 || true
		say "failed; logs are kept in $logs"
	fi
	delete_cluster
}
trap finish EXIT

pods() {
	say "building cert-manager's controllers from their module: some minutes, once"
	GOOS=linux go -C test build -buildvcs=false -ldflags="-s -w" -o "$work/certmanager/" ./certmanager
	quietly docker build --tag certmanager:test --file test/certmanager/Dockerfile "$work/certmanager"
	quietly kind load docker-image --name "$cluster" hostformat:latest certmanager:test

	say "installing cert-manager, and hostformat with the provider Simulated"
	quietly kubectl apply --server-side -f "$(go -C test list -m -f '{{.Dir}}' github.com/cert-manager/cert-manager)/deploy/crds"
	quietly kubectl wait crd --all --for=condition=Established --timeout=2m
	quietly kubectl apply -f test/certmanager/deployment.yaml
	quietly kubectl apply -k test/e2e/testdata/trial
	quietly kubectl -n hostformat-system wait deployment --all --for=condition=Available --timeout=5m
	quietly kubectl wait {mutating,validating}webhookconfiguration/hostformat --for=jsonpath='{.webhooks[0].clientConfig.caBundle}' --timeout=2m

	say "testing with pods"
	# make test runs the others on a local control plane.
	tests=$(awk -F '[ (]' '/^func / { name = $2 } /newInstallation\(t\)|needsPods\(t\)/ && name ~ /^Test/ { print name }' test/e2e/*_test.go | paste -s -d '|' -)
	HOSTFORMAT_E2E_CLUSTER=1 go -C test test -count=1 -timeout 40m -v ./e2e -run "^($tests)\$" "$@"
	quietly kubectl delete -f test/certmanager/deployment.yaml --wait=false
	quietly kubectl delete -k test/e2e/testdata/trial --timeout=5m
}

nodes() {
	say "building the provider Kind, and node images with cloud-init"
	build_programs
	build_images
	prepare_controller
	create_machines
	start_workload

	say "testing on real nodes"
	export HOSTFORMAT_KIND=$work
	go test -count=1 -v ./provider/kind "$@"
	go -C test test -count=1 -timeout 40m -failfast -v ./kind "$@"
}

say "creating a cluster with three workers"
create_cluster
for part in $parts; do "$part" "$@"; done
say "passed"
