# Two client agents. They answer DNS for the pods of this cluster, and one of them copies its Services into muster.
# Apply rbac.yaml and create the Secret "muster" first, as contrib/docs/integrate/kubernetes.md shows. Edit the lines marked EDIT.
apiVersion: v1
kind: ConfigMap
metadata: {name: muster, namespace: muster}
data:
  agent.hcl: |
    kubernetes {
      cluster        = "prod"             # EDIT: a name that no other cluster has
      namespaces     = { shop = ["web"] } # EDIT: the service names that each namespace may take
      acl_token_file = "/run/secrets/muster/token"
    }
    addresses { dns = "0.0.0.0" } # HTTP stays on loopback
    leave_on_terminate = true     # the next pod has another name
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: muster, namespace: muster}
spec:
  replicas: 2
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: muster}
  template:
    metadata:
      labels: {app.kubernetes.io/name: muster}
    spec:
      serviceAccountName: muster
      # All agents must reach each other, and machines often cannot reach pods. The ports below put the two pods on
      # different nodes.
      hostNetwork: true
      securityContext:
        runAsNonRoot: true
        fsGroup: 8600
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: enroll
          image: &image registry.example.com/muster:0.2.0 # EDIT: your build of contrib/cluster/Dockerfile
          args:
            - enroll
            - -node=$(POD_NAME)
            - -bind=$(POD_IP)
            - -invitation-file=/run/secrets/muster/invitation
            - -config-dir=/var/lib/muster/enrolment
            - -data-dir=/var/lib/muster
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: state, mountPath: /var/lib/muster}
            - {name: config, mountPath: /etc/muster.d, readOnly: true}
            - {name: secret, mountPath: /run/secrets/muster, readOnly: true}
      containers:
        - name: agent
          image: *image
          args: [agent]
          env: # with this, an agent that was revoked for its absence enrolls again
            - {name: MUSTER_INVITATION_FILE, value: /run/secrets/muster/invitation}
          ports:
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
            - {name: dns-tcp, containerPort: 8600, protocol: TCP}
            - {name: gossip-udp, containerPort: 8301, protocol: UDP}
            - {name: gossip-tcp, containerPort: 8301, protocol: TCP}
          # A revoked agent is not ready. One without servers is, and answers from its copy.
          readinessProbe:
            exec: {command: [muster, ready]}
            initialDelaySeconds: 2
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 128Mi}
          securityContext: *restricted
          volumeMounts: *mounts
      volumes:
        - {name: state, emptyDir: {}}
        - {name: config, configMap: {name: muster}}
        - {name: secret, secret: {secretName: muster, defaultMode: 0440}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: muster, namespace: muster}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: muster}
---
apiVersion: v1
kind: Service
metadata: {name: muster-dns, namespace: muster}
spec:
  clusterIP: 10.96.0.53 # EDIT: a free address of the cluster's service range. Corefile has it too
  selector: {app.kubernetes.io/name: muster}
  ports:
    - {name: dns-udp, port: 53, targetPort: 8600, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: 8600, protocol: TCP}
