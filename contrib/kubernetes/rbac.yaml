# What the source needs in Kubernetes. It only reads, and reads neither pods nor secrets.
# The manual is contrib/docs/integrate/kubernetes.md.
apiVersion: v1
kind: Namespace
metadata:
  name: muster
  labels:
    pod-security.kubernetes.io/enforce: privileged # for hostNetwork in agents.yaml
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: muster, namespace: muster}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: muster}
rules:
  # Nodes give the addresses of a NodePort, and the regions.
  - {apiGroups: [""], resources: [services, nodes], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  # The UID of this namespace tells clusters apart that were given the same name.
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: muster}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: muster}
subjects:
  - {kind: ServiceAccount, name: muster, namespace: muster}
