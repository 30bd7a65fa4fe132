# A LoadBalancer with a single pod, which goes on serving after its deletion until the file /tmp/stop exists.
apiVersion: v1
kind: Pod
metadata: {name: cart, namespace: shop, labels: {app: cart}}
spec:
  terminationGracePeriodSeconds: 600
  containers:
    - name: cart
      image: localhost/tools:test
      command: [tini, --, sh, -c, "echo cart >/tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
      lifecycle: {preStop: {exec: {command: [sh, -c, "until [ -e /tmp/stop ]; do sleep 1; done"]}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop-balanced, namespace: shop}
spec: {type: LoadBalancer, selector: {app: cart}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop-nodes, namespace: shop}
spec: {type: NodePort, selector: {app: cart}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop-pods, namespace: shop}
spec: {selector: {app: cart}, ports: [{port: 80, targetPort: 8080}]}
