# The Services of the cluster prod. All select the pods of web.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Service
metadata:
  name: frontend
  namespace: shop
  annotations: {consul.hashicorp.com/service-name: db}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: shop
  annotations: {consul.hashicorp.com/service-tags: v2, consul.hashicorp.com/service-port: http}
spec:
  selector: {app: web}
  ipFamilyPolicy: RequireDualStack
  ports: [{name: metrics, port: 9090}, {name: http, port: 80, targetPort: 8080}]
---
apiVersion: v1
kind: Service
metadata: {name: shop-balanced, namespace: shop}
spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, selector: {app: web}, ports: [{port: 443}]}
---
apiVersion: v1
kind: Service
metadata: {name: shop-nodes, namespace: shop}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, nodePort: 30080}]}
---
apiVersion: v1
kind: Service
metadata: {name: unwritable, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80}]}
