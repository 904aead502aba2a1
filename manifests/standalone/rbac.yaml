# What the controller reads live or watches, and the few fields that it writes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hostformat-controller
rules:
  - apiGroups: [unbounded-cloud.io]
    resources: [machines]
    verbs: [get, list, watch] # watch: which Machines name one host or one Node
  - apiGroups: [unbounded-cloud.io]
    resources: [machineconfigurations]
    verbs: [get, list, watch]
  - apiGroups: [unbounded-cloud.io]
    resources: [machineconfigurationversions]
    verbs: [get, list, watch, create, patch]
  - apiGroups: [unbounded-cloud.io]
    resources: [machineoperations]
    verbs: [get, list, watch, create, patch, delete] # create: one for each host of a rollout
  - apiGroups: [unbounded-cloud.io]
    resources: [machines/status, machineoperations/status, machineconfigurations/status, machineconfigurationversions/status]
    verbs: [patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, list, watch, patch] # watch: whether replaced hosts stay ready; patch: cordon and uncordon
  - apiGroups: [""]
    resources: [nodes/status]
    verbs: [patch] # a wiped host is not ready
  - apiGroups: [""]
    resources: [persistentvolumeclaims, persistentvolumes]
    verbs: [get] # which attached volumes belong to pods that stay
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, delete] # delete: those that stayed on a wiped host
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [machines.unbounded-cloud.io, machineconfigurationversions.unbounded-cloud.io, machineoperations.unbounded-cloud.io]
    verbs: [get] # whether they have the fields that the controller relies on
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hostformat-controller
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: hostformat-controller}
subjects:
  - {kind: ServiceAccount, name: hostformat-controller, namespace: hostformat-system}
---
# Events about cluster-scoped objects are kept in namespace default.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hostformat-controller
  namespace: default
rules:
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hostformat-controller
  namespace: default
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hostformat-controller}
subjects:
  - {kind: ServiceAccount, name: hostformat-controller, namespace: hostformat-system}
---
# The claims on hosts, and the Lease of the process that works.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hostformat-controller
  namespace: hostformat-system
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get, create, patch, update]
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hostformat-controller
  namespace: hostformat-system
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hostformat-controller}
subjects:
  - {kind: ServiceAccount, name: hostformat-controller, namespace: hostformat-system}
---
# What the template of the user data may use.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hostformat-controller
  namespace: hostformat-user-data
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hostformat-controller
  namespace: hostformat-user-data
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hostformat-controller}
subjects:
  - {kind: ServiceAccount, name: hostformat-controller, namespace: hostformat-system}
