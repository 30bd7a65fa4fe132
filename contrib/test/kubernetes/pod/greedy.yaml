# An application with a priority, whose pods want all CPUs of all three nodes. nodes.sh fills in HALF-A-NODE.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: greedy}
value: 1000000
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: greedy, namespace: shop}
spec:
  replicas: 6
  selector:
    matchLabels: {app: greedy}
  template:
    metadata:
      labels: {app: greedy}
    spec:
      priorityClassName: greedy
      containers:
        - {name: idle, image: "localhost/pause:test", resources: {requests: {cpu: HALF-A-NODE}}}
