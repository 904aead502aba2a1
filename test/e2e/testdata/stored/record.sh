#!/usr/bin/env bash
# Brings a rollout into each state on the cluster of make dev, and prints what is stored then, one
# object in each line. It needs jq: record.sh > RELEASE.jsonl
set -euo pipefail
exec 3>&1 >&2

create() { echo "$*" | sed '1i ---' | kubectl create -f -; }
ours() { create "{apiVersion: unbounded-cloud.io/v1alpha3, $*}"; }
await() { kubectl wait --for=create "mop/$1"; kubectl wait "mop/$1" --timeout=2m --for="jsonpath={.status.$2}=$3"; }
suspend() { kubectl patch mop "$1" --type=merge -p '{"spec":{"suspend":true}}'; }

# rollout NAME FIELDS IMAGE… replaces one host for each image. The image busy keeps a Node from being
# drained, with a pod that is not recorded. The image "" is that of the configuration.
rollout() {
	local name=$1 fields=$2 n=0 image host
	for image in "${@:3}"; do
		host=$name$((++n))
		ours "kind: Machine, metadata: {name: $host, labels: {rack: $name}}, spec: {configurationRef: {name: base}, host: {image: '$image', external: {provider: Simulated, providerID: $host}}}"
		create "{apiVersion: v1, kind: Node, metadata: {name: $host}, status: {nodeInfo: {bootID: first}, conditions: [{type: Ready, status: 'True'}]}}"
		kubectl patch node "$host" -p '{"spec":{"taints":null}}'
		[[ $image != busy ]] || create "{apiVersion: v1, kind: Pod, metadata: {name: $host}, spec: {nodeName: $host, containers: [{name: a, image: a}]}}"
	done
	ours "kind: MachineOperation, metadata: {name: $name}, spec: {operationKind: HostReplace, machineSelector: {matchLabels: {rack: $name}}, $fields}"
}

ours "kind: MachineConfiguration, metadata: {name: base}, spec: {template: {host: {image: img-t, provisioningFormat: CloudInit}}}"
kubectl wait --for=create mcv/base-v1
rollout complete "" img ""
await complete phase Complete
rollout failed "parameters: {nodeTimeout: 1s}" never-returns img
await failed phase Failed
rollout planned "suspend: true" img ""
await planned-planned2 'conditions[0].reason' Suspended
rollout draining "parameters: {ticket: OPS-17}" img busy img
await draining-draining2 'targets[0].stage' Draining
rollout returning "" never-returns img
await returning-returning1 'targets[0].stage' Returning
rollout suspended "" img busy
await suspended-suspended2 'targets[0].stage' Draining
suspend suspended
await suspended-suspended2 'conditions[0].reason' Suspended
rollout held "" busy img
await held-held1 'targets[0].stage' Draining
suspend held-held1
await held-held1 'conditions[0].reason' Suspended
rollout stopping "rollout: {maxConcurrent: 2}" img never-returns busy img
await stopping-stopping2 'targets[0].stage' Returning
await stopping-stopping3 'targets[0].stage' Draining
kubectl delete mop stopping-stopping3
kubectl wait mop/stopping --for=condition=Stopping

kubectl -n hostformat-system get mc,mcv,mach,mop,nodes,leases,configmaps --show-managed-fields -o json | jq -c '.items[]' >&3
