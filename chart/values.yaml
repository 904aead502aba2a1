image:
  # The image of all pods, without its tag.
  repository: hostformat
  # The tag, which may end with a digest: v1.2.3@sha256:…. The default is the appVersion of the chart.
  tag: ""
  # IfNotPresent, Always or Never.
  pullPolicy: IfNotPresent
# Secrets for the registry of the image, such as [{name: registry}].
imagePullSecrets: []
# Labels of the nodes on which the pods may run.
nodeSelector: {kubernetes.io/os: linux}
# Taints of nodes that the pods tolerate.
tolerations: []
# More rules about the nodes of the pods, as in a pod.
affinity: {}
# Never guess a format: deny every image without one, and replace no host whose format is unknown.
requireFormat: false

webhook:
  # The number of pods, at least 2: with only one, requests would fail while its node is drained.
  replicas: 2
  # What the webhook does with a request that breaks a rule: deny or warn.
  enforcement: deny
  # Use the network of the nodes, for clusters whose API server cannot reach pods. The namespace needs the label pod-security.kubernetes.io/enforce=privileged.
  hostNetwork: false
  # The CA, in PEM, of the certificate in your Secret hostformat-webhook-tls. If it is empty, cert-manager issues the certificate.
  ca: ""
  # More flags, such as --log-level=debug.
  args: []

controller:
  # Install the controller, which replaces hosts.
  enabled: false
  # The number of pods. One works, and the others can take over.
  replicas: 2
  # The built-in providers to enable: Metal3 or, for a trial without real hosts, Simulated.
  providers: []
  # The images that the provider Metal3 may install, as in images.yaml.
  metal3Images: {}
  # Create versions from MachineConfigurations.
  versions: true
  # The template of the user data. If it is empty, the controller uses the built-in one.
  userData: ""
  # More flags, such as --concurrent-provider-calls=20.
  args: []

agents:
  # Install the permissions and the policy of agents.
  enabled: false
  # Let agents use the identity of the kubelet.
  nodes: false
  # Let agents run as pods in the namespace hostformat-agents.
  pods: false
  # What happens if the identity of an agent names another Machine: Audit, Warn or Deny.
  validationActions: [Audit, Warn]

monitoring:
  # Install monitors and alerts for the Prometheus operator, and a dashboard for Grafana.
  enabled: false
  # Labels of these objects, for example the one by which your Prometheus selects them.
  labels: {}

crds:
  # Install and upgrade the CRDs, and the permissions of users.
  install: false
