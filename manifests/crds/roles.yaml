# Permissions of users. They are next to the CRDs, because a cluster where another project serves
# these kinds has its own. The kinds are cluster-scoped: a RoleBinding to these roles has no effect.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hostformat:view
  labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}
rules:
  - apiGroups: [unbounded-cloud.io]
    resources: [machines, machineconfigurations, machineconfigurationversions, machineoperations]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hostformat:edit
  labels: {rbac.authorization.k8s.io/aggregate-to-edit: "true"}
rules:
  - apiGroups: [unbounded-cloud.io]
    resources: [machines, machineconfigurations, machineconfigurationversions]
    verbs: [create, update, patch, delete]
---
# A MachineOperation replaces hosts. Nobody gets this permission by the installation alone.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hostformat:replace
rules:
  - apiGroups: [unbounded-cloud.io]
    resources: [machineoperations]
    verbs: [get, list, watch, create, update, patch, delete]
  # A plan shows what is installed now.
  - apiGroups: [unbounded-cloud.io]
    resources: [machines]
    verbs: [get, list]
