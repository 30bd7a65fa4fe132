# A pod that logs in to muster with its service account, and reads a key.
# It needs the steps in contrib/docs/integrate/logins.md. Edit the line marked EDIT.
apiVersion: v1
kind: ServiceAccount
metadata: {name: reports, namespace: shop}
---
apiVersion: v1
kind: Pod
metadata: {name: reports, namespace: shop}
spec:
  serviceAccountName: reports
  restartPolicy: Never
  containers:
    - name: reports
      image: registry.example.com/muster:0.10.0 # EDIT: your build of contrib/cluster/Dockerfile
      command:
        - sh
        - -ec
        - |
          muster login -method k8s -bearer-token-file /run/login/jwt -token-sink-file /run/muster/token
          export MUSTER_HTTP_TOKEN_FILE=/run/muster/token
          muster kv get shop/reports/title
          muster logout
      env:
        - {name: MUSTER_HTTP_ADDR, value: "https://consul.service.consul:8501"}
        - {name: MUSTER_CACERT, value: /run/login/muster-agent-ca.pem}
      volumeMounts:
        - {name: login, mountPath: /run/login, readOnly: true}
        - {name: token, mountPath: /run/muster}
  volumes:
    - name: login
      projected:
        sources:
          - serviceAccountToken: {path: jwt, audience: muster, expirationSeconds: 600}
          - configMap: {name: muster-ca}
    - {name: token, emptyDir: {medium: Memory}}
