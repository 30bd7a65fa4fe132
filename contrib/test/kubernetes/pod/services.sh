# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# More Services, a load balancer, and a service whose address is a host name.

step 'kubernetes.md: more names in the list'
balancer=198.51.100.1
kubectl apply -f "$here/balanced.yaml"
kubectl -n shop patch service shop-balanced --subresource status \
  -p "{\"status\": {\"loadBalancer\": {\"ingress\": [{\"ip\": \"$balancer\"}]}}}"
kubectl -n shop wait pod/cart --for condition=Ready --timeout 120s
is NXDOMAIN response from_host shop-balanced

without_loss allow_shop_names
soon 'a pod finds the new Service' $balancer from_pod shop-balanced
soon 'the host finds its pod' "$(kubectl -n shop get pod cart -o 'jsonpath={.status.podIP}')" from_host shop-pods
soon 'the host finds its node' "$(kubectl -n shop get pod cart -o 'jsonpath={.status.hostIP}')" from_host shop-nodes

step 'a load balancer stays in DNS while its terminating pod serves'
podman exec db1 ip route add $balancer via "${address[n1]}"
kubectl -n shop delete pod cart --wait=false
is NXDOMAIN response from_host shop-pods
is NXDOMAIN response from_host shop-nodes
is $balancer from_host shop-balanced
is cart podman exec db1 curl -fsS -m 10 $balancer

kubectl -n shop exec cart -- sh -c '(sleep 1; touch /tmp/stop) >/dev/null 2>&1 &'
soon 'it leaves with the pod' NXDOMAIN response from_host shop-balanced

step 'a pod resolves a service whose address is a host name'
register managed db.cloud.test
soon 'the pod gets the address' 192.0.2.99 from_pod managed

step 'the port 8600 of a node resolves other names only for private addresses, and HTTP is closed'
agent_address=$(agents .status.hostIP | sed -n 1p)
agent_node=$(agents .spec.nodeName | sed -n 1p)
ask_node() { podman exec db1 dig "@$agent_address" -p 8600 +short db.cloud.test "$@"; }
is 192.0.2.99 ask_node

public=203.0.113.7
podman exec db1 ip address add $public/32 dev lo
podman exec "$agent_node" ip route add $public via "${address[db1]}"
is REFUSED response ask_node -b $public
podman exec db1 ip address del $public/32 dev lo

exits 7 podman exec db1 curl -s -m 10 "$agent_address:8500" # the connection is refused
