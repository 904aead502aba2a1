package main

type chapter struct {
	title string
	steps []step
}

const (
	worker1 = `
apiVersion: unbounded-cloud.io/v1alpha3
kind: Machine
metadata: {name: worker-1}
spec:
  host:
    image: "  acme/os/plain-24:v3 "
    provisioningFormat: CloudInit`

	badFormat = `
apiVersion: unbounded-cloud.io/v1alpha3
kind: Machine
metadata: {name: worker-2}
spec:
  host:
    image: acme/os/plain-24:v3
    provisioningFormat: cloud-init`

	worker3 = `
apiVersion: unbounded-cloud.io/v1alpha3
kind: Machine
metadata: {name: worker-3}
spec: {}`

	replacement = `
apiVersion: unbounded-cloud.io/v1alpha3
kind: MachineOperation
metadata: {name: replace-worker-4}
spec: {operationKind: HostReplace, machineRef: worker-4, suspend: true}`

	wholeFleet = `
apiVersion: unbounded-cloud.io/v1alpha3
kind: MachineOperation
metadata: {name: replace-all}
spec: {operationKind: HostReplace, machineSelector: {}}`
)

var tour = []chapter{
	{"Images are trimmed", []step{
		{why: "An image with surrounding whitespace is trimmed, and a warning says so.",
			args: "apply -f -", stdin: worker1,
			says: []string{"Warning: spec.host.image: surrounding whitespace was removed", "machine.unbounded-cloud.io/worker-1 created"}},
		{why: "This is what was stored.",
			args: "get mach worker-1 -o 'jsonpath={.spec.host}'",
			says: []string{`{"image":"acme/os/plain-24:v3","provisioningFormat":"CloudInit"}`}},
	}},
	{"A format is CloudInit or Ignition", []step{
		{why: "A dry run is judged like a real request. The value is refused and never repaired: a repaired format would count as a declaration.",
			args: "apply --dry-run=server -f -", stdin: badFormat, refused: true,
			says: []string{`The Machine "worker-2" is invalid: spec.host.provisioningFormat: Unsupported value: "cloud-init": supported values: "CloudInit", "Ignition"`}},
	}},
	{"A host that runs Ignition does not get an image of unknown format", []step{
		{why: "A Machine without any declaration.",
			args: "apply -f -", stdin: worker3, says: []string{"worker-3 created"}},
		{why: "Its agent reports the format from the installation config: Ignition. It never guesses from the running system.",
			agent: `{"MachineName": "worker-3", "ProvisioningFormat": "ignition"}`,
			says:  []string{"reported Ignition for Machine worker-3"}},
		{why: "A cloud-init image could destroy this host, so an image without a format is refused.",
			args: `patch mach worker-3 --type=merge -p '{"spec":{"host":{"image":"acme/os/plain-24:v3"}}}'`, refused: true,
			says: []string{`The Machine "worker-3" is invalid: spec.host.provisioningFormat: Required value: must be declared because this host is known to run Ignition`}},
		{why: "With a declared format, the image is accepted.",
			args: `patch mach worker-3 --type=merge -p '{"spec":{"host":{"image":"acme/os/plain-24:v3","provisioningFormat":"CloudInit"}}}'`,
			says: []string{"patched"}},
		{why: "The declaration cannot be removed while the image stays.",
			args: `patch mach worker-3 --type=json -p '[{"op":"remove","path":"/spec/host/provisioningFormat"}]'`, refused: true,
			says: []string{"must be declared"}},
		{why: "Labels can be changed as usual.",
			args: "label mach worker-3 owner=blue", says: []string{"labeled"}, not: []string{"Warning"}},
	}},
	{"A host is replaced when its plan is approved", []step{
		{why: "The host of worker-4 runs a Node with a pod. (There are no real hosts here: a simulated provider plays them.)",
			args: "get node,pod,pdb -o name", says: []string{"node/worker-4", "pod/web-1", "poddisruptionbudget.policy/web"}},
		{why: "An operation for this Machine. It is suspended, so it only makes a plan.",
			args: "create -f -", stdin: replacement, says: []string{"created"}},
		{args: "wait mop replace-worker-4 --for=condition=Waiting --timeout=60s", why: "It waits for the approval.", says: []string{"condition met"}},
		{why: "This is what would be installed.",
			args: "get mop", says: []string{"worker-4", "acme/os/plain-24:v3", "CloudInit", "Pending"}},
		{why: "The pair of image and format is frozen. Nobody can change it ...",
			args:    `patch mop replace-worker-4 --subresource=status --type=json -p '[{"op":"replace","path":"/status/targets/0/input/provisioningFormat","value":"Ignition"}]'`,
			refused: true, says: []string{"immutable once set"}},
		{why: "... and a later edit of the Machine does not change it either.",
			args: `patch mach worker-4 --type=merge -p '{"spec":{"host":{"image":"acme/os/other:v9","provisioningFormat":"Ignition"}}}'`, says: []string{"patched"}},
		{why: "The approval.",
			args: "hostformat resume replace-worker-4", says: []string{"resumed"}},
		{args: "wait mop replace-worker-4 --for 'jsonpath={.status.conditions[?(@.type==\"Waiting\")].reason}=DisruptionBudget' --timeout=60s", why: "The Node is drained first, and a disruption budget protects the pod.", says: []string{"condition met"}},
		{why: "The operation says what holds it up.",
			args: "get mop replace-worker-4 -o 'jsonpath={.status.message}'", says: []string{"pod default/web-1 cannot be evicted"}},
		{why: "Without the budget, the pod is evicted, and the host is wiped and installed.",
			args: "delete pdb web", says: []string{"deleted"}},
		{args: "hostformat status --timeout=2m", why: "The operation is complete when the Node is back.", says: []string{"worker-4: replaced in"}},
		{args: "get mop replace-worker-4", why: "It has installed the frozen pair.", says: []string{"acme/os/plain-24:v3", "Complete"}},
		{args: "get node worker-4", why: "The Node is ready and schedulable.", says: []string{"Ready"}, not: []string{"NotReady", "SchedulingDisabled"}},
	}},
	{"A bad image costs one host, and not the rack", []step{
		{why: "An operation that would replace the whole fleet is refused.",
			args: "create -f -", stdin: wholeFleet, refused: true,
			says: []string{"spec.machineSelector: Required value: must select by at least one label because an empty selector would replace every host of the fleet"}},
		{why: "Three hosts get an image that installs, and never joins the cluster.",
			args: "get mach -l rack=7", says: []string{"worker-5", "worker-6", "worker-7", "never-returns"}},
		{why: "The first host is replaced alone, whatever the pace. It does not come back, and the others are spared.",
			args: "hostformat replace -l rack=7 --max-concurrent=2 --parameters nodeTimeout=5s --yes", refused: true,
			says: []string{"0 of 3 hosts replaced, 1 failed, 2 skipped"}},
		{why: "The image is corrected.",
			args: `patch mach worker-5 worker-6 worker-7 --type=merge -p '{"spec":{"host":{"image":"acme/os/plain-24:v3"}}}'`, says: []string{"patched"}},
		{why: "The plan shows what is installed, and what will be. This time, all hosts come back.",
			args: "hostformat replace -l rack=7 --max-concurrent=2 --yes", says: []string{"never-returns (not back) -> acme/os/plain-24:v3", "3 of 3 hosts replaced"}},
		{why: "The Machine remembers both replacements.",
			args: "hostformat history worker-5", says: []string{"never-returns", "acme/os/plain-24:v3"}},
	}},
}
