# What runs on the workers while they are replaced.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: deployment}
spec:
  minAvailable: 2
  selector:
    matchLabels: {app: deployment}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: deployment}
spec:
  replicas: 3
  selector:
    matchLabels: {app: deployment}
  template:
    metadata:
      labels: {app: deployment}
    spec:
      containers:
        - name: web
          image: hostformat-web:test
          startupProbe: {httpGet: {port: 8080}, periodSeconds: 1, failureThreshold: 300}
---
apiVersion: v1
kind: Service
metadata: {name: deployment}
spec:
  selector: {app: deployment}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: daemonset}
spec:
  selector:
    matchLabels: {app: daemonset}
  template:
    metadata:
      labels: {app: daemonset}
    spec:
      containers:
        - name: web
          image: hostformat-web:test
          startupProbe: {httpGet: {port: 8080}, periodSeconds: 1, failureThreshold: 300}
---
apiVersion: v1
kind: Service
metadata: {name: daemonset}
spec:
  selector: {app: daemonset}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: statefulset}
spec:
  serviceName: statefulset
  selector:
    matchLabels: {app: statefulset}
  template:
    metadata:
      labels: {app: statefulset}
    spec:
      containers:
        - name: web
          image: hostformat-web:test
          startupProbe: {httpGet: {port: 8080}, periodSeconds: 1, failureThreshold: 300}
