# The pods of web, by the addresses of their nodes.
apiVersion: v1
kind: Service
metadata: {name: shop-web, namespace: shop}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
