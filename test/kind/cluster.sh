# What make demo-kind and make e2e-kind share: a kind cluster whose workers the provider Kind can
# reinstall. Set $cluster to its name, and source this file in the root of the repository. The
# cluster is deleted when the script ends. KIND_NODE_IMAGE names another node image than kind's own.

die() { echo "$*" >&2; exit 1; }

# quietly shows the output of a command only if it fails.
quietly() {
	local out
	out=$("$@" 2>&1) || die "$out"$'\n'"failed: $*"
}

for program in go docker kind kubectl; do
	command -v "$program" > /dev/null || die "$program is not installed; see docs/kind.md"
done
docker info > /dev/null 2>&1 || die "docker does not answer; start it, and check it with: docker info"
if kind get clusters 2> /dev/null | grep -Fx "$cluster" > /dev/null; then
	die "the cluster $cluster exists; if no other run uses it, run: kind delete cluster --name $cluster"
fi

work=$(mktemp -d)
workers=("$cluster-worker" "$cluster-worker2" "$cluster-worker3")
export KUBECONFIG=$work/kubeconfig PATH=$work:$PATH CGO_ENABLED=0 KIND_EXPERIMENTAL_PROVIDER=docker

delete_cluster() {
	local job
	for job in $(jobs -p); do kill "$job" 2> /dev/null || true; done
	wait
	kind delete cluster --name "$cluster" --quiet
	rm -rf "$work"
}
trap delete_cluster EXIT

create_cluster() {
	quietly kind create cluster --name "$cluster" --config test/kind/cluster.yaml ${KIND_NODE_IMAGE:+--image "$KIND_NODE_IMAGE"}
	quietly kubectl wait nodes --all --for=condition=Ready --timeout=5m
	quietly kubectl apply -k manifests/crds
}

build_programs() {
	quietly go build -ldflags="-s -w" -o "$work/" ./cmd/kind-controller ./cmd/kubectl-hostformat
	quietly env GOOS=linux go build -buildvcs=false -ldflags="-s -w" -o "$work/image/" ./cmd/agent
	quietly env GOOS=linux go -C test build -buildvcs=false -ldflags="-s -w" -o "$work/image/" ./kind/web
}

# build_images builds hostformat-node:good and hostformat-node:broken from the image of the cluster.
build_images() {
	local base image
	base=$(docker inspect --format '{{.Config.Image}}' "$cluster-control-plane")
	# In the network of this machine, apt reaches the same mirrors as the machine does.
	quietly docker build --network host --tag hostformat-node:cloud-init --build-arg "BASE=$base" provider/kind/image
	quietly docker build --tag hostformat-web:test --file test/kind/web/Dockerfile "$work/image"
	quietly docker save --output "$work/image/web.tar" hostformat-web:test
	cp manifests/agent/hostformat-agent.{service,timer} test/kind/web-image.service "$work/image"
	for image in good broken; do
		quietly docker build --tag "hostformat-node:$image" --target "$image" --file test/kind/Dockerfile "$work/image"
	done
}

kubeadm() { docker exec "$cluster-control-plane" kubeadm "$@"; }

# prepare_controller writes controller.kubeconfig, with the permissions of the manifests.
prepare_controller() {
	quietly kubectl apply -f manifests/base/namespace.yaml -f manifests/standalone/user-data-namespace.yaml -f manifests/standalone/rbac.yaml
	cp "$KUBECONFIG" "$work/controller.kubeconfig"
	KUBECONFIG=$work/controller.kubeconfig
	quietly kubectl -n hostformat-system create serviceaccount hostformat-controller
	quietly kubectl config set-credentials controller --token "$(kubectl -n hostformat-system create token hostformat-controller --duration=24h)"
	quietly kubectl config set-context --current --user controller
	KUBECONFIG=$work/kubeconfig
}

# create_machines follows docs/user-data.md: it writes user-data.yaml, and creates a Secret and a
# Machine for each worker.
create_machines() {
	local address token hash worker
	read -r _ _ address _ token _ hash < <(kubeadm token create --print-join-command)
	# kind skips the preflight checks, too: they would judge the machine that runs docker.
	awk '/^#cloud-config/ { found = 1 } found && /^```/ { exit } found' docs/user-data.md |
		sed "s/api.example.com:6443/$address --skip-phases=preflight/; s/sha256:HASH/$hash/" > "$work/user-data.yaml"
	quietly kubectl apply -k manifests/agent
	for worker in "${workers[@]}"; do
		kubeadm kubeconfig user --config /kind/kubeadm.conf --client-name "hostformat:agent:$worker" --org hostformat:agents > "$work/agent.kubeconfig" 2> "$work/kubeadm.log" || die "$(cat "$work/kubeadm.log")"
		quietly kubectl -n hostformat-user-data create secret generic "host-$worker" --from-literal="token=$token" --from-file="kubeconfig=$work/agent.kubeconfig"
		quietly kubectl -n hostformat-user-data label secret "host-$worker" "hostformat.unbounded-cloud.io/user-data=$worker"
		quietly kubectl create -f - <<- END
			apiVersion: unbounded-cloud.io/v1alpha3
			kind: Machine
			metadata: {name: $worker, labels: {pool: workers}}
			spec:
			  host:
			    image: hostformat-node:good
			    provisioningFormat: CloudInit
			    external: {provider: Kind, providerID: $worker}
		END
	done
}

start_workload() {
	quietly kind load image-archive --name "$cluster" "$work/image/web.tar"
	quietly kubectl apply -f test/kind/workload.yaml
	await_workload
}

await_workload() { quietly kubectl rollout status deployment,daemonset,statefulset --timeout=5m; }
