#!/usr/bin/env bash
# Reinstalls the workers of a new kind cluster while they serve requests, first with an image that
# works, then with one that does not. See docs/kind.md.
set -euo pipefail
cd "$(dirname "$0")/../.."
cluster=hostformat
. test/kind/cluster.sh

say() { printf '\n# %s\n' "$*"; }
show() { echo "\$ $*"; "$@"; }

# replace asks on a terminal. If the answer is no, the demo ends.
replace() {
	local before code=0
	[ -t 0 ] || set -- "$@" --yes
	before=$(container)
	show kubectl hostformat replace -l pool=workers "$@" || code=$?
	if [ "$(container)" = "$before" ]; then
		say "No host was replaced. Deleting the cluster."
		exit "$code"
	fi
	return "$code"
}
container() { docker inspect --format '{{.Id}}' "${workers[0]}"; }

start_controller() {
	kind-controller --webhook=false --controllers=hostreplace --kubeconfig="$work/controller.kubeconfig" \
		--user-data-template="$work/user-data.yaml" --user-data-secrets=hostformat-user-data \
		--health-probe-bind-address=127.0.0.1:0 --metrics-bind-address=0 --log-format=text 2> bin/demo-kind.log &
}

# start_client sends requests from the control plane, which is not replaced.
start_client() {
	quietly kubectl run client --image=hostformat-web:test --restart=Never \
		--overrides='{"spec": {"nodeName": "'"$cluster"'-control-plane"}}' -- deployment daemonset
	quietly kubectl wait pod/client --for=condition=Ready --timeout=5m
}

# stop_client prints a row of the table of lost requests.
stop_client() {
	kubectl logs client | awk -v title="$1" '
		function cell(service) { return lost[service] + 0 " of " sent[service] }
		{ sent[$1]++ } $2 == "lost" { lost[$1]++ }
		END { printf "%-26s %-12s %s\n", title, cell("deployment"), cell("daemonset") }'
	quietly kubectl delete pod client
}

drain_and_reboot() {
	local pod restarts='{.status.containerStatuses[0].restartCount}'
	pod=$(kubectl get pods -l app=daemonset --field-selector "spec.nodeName=$1" -o name)
	quietly kubectl drain "$1" --ignore-daemonsets --delete-emptydir-data --timeout=5m
	quietly docker restart "$1"
	# The Node can stay Ready during a reboot. Its DaemonSet pod shows when it is back.
	quietly kubectl wait "$pod" --for="jsonpath=$restarts=1" --timeout=5m
	quietly kubectl wait "$pod" "node/$1" --for=condition=Ready --timeout=5m
	quietly kubectl uncordon "$1"
}

say "Building the programs. The first time, this takes a few minutes."
mkdir -p bin
build_programs
say "Creating a kind cluster with three workers. To look at it: export KUBECONFIG=$KUBECONFIG"
create_cluster
say "Building node images with cloud-init."
build_images
say "Starting the controller (its log is bin/demo-kind.log), a workload with a disruption budget, and a client."
prepare_controller
create_machines
start_controller
start_workload
start_client

say "Each worker is drained, wiped and installed, and joins the cluster again."
replace
replaced=$(stop_client "hostformat replace")

say "For comparison, each worker is only drained with kubectl, and rebooted."
start_client
for worker in "${workers[@]}"; do drain_and_reboot "$worker"; done
await_workload
rebooted=$(stop_client "kubectl drain and reboot")

say "Now an image whose kubelet does not start. One host is lost, and the others are spared."
for worker in "${workers[@]}"; do
	quietly kubectl patch machines.unbounded-cloud.io "$worker" --type=merge -p '{"spec": {"host": {"image": "hostformat-node:broken"}}}'
done
start_client
if replace --parameters nodeTimeout=30s; then die "the rollout should have failed"; fi
broken=$(stop_client "the broken image")
show kubectl get nodes

say "What the client noticed:"
printf '%-26s %-12s %s\n' "LOST REQUESTS" DEPLOYMENT DAEMONSET
printf '%s\n' "$replaced" "$rebooted" "$broken"
say "Deleting the cluster."
