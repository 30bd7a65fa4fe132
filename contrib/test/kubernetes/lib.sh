# shellcheck shell=bash
# A real control plane of Kubernetes, and a cluster from muster init beside it. No kubelet runs. Source ../lib.sh first.
# shellcheck disable=SC2034,SC2154 # ../lib.sh and the scripts share these variables

. "$repo/contrib/test/lib/hosts.sh"

# prepare [MUSTER-BINARY]: installs the programs, and restarts the script in its own network and mount namespaces.
# $KUBERNETES_BIN may name a directory that has kube-apiserver, kube-controller-manager, kubectl, etcd and consul.
prepare() {
  require dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 openssl:openssl
  setup "$@"
  if [ -z "$isolated" ]; then
    if [ -z "${KUBERNETES_BIN:-}" ]; then
      export KUBERNETES_BIN=$tmp/conda/bin
      micromamba create -q -y -p "$tmp/conda" -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 consul >&2 || {
        skip 'Kubernetes, because it cannot be installed'
        exit
      }
    fi
    build ./contrib/test/kubernetes
  fi
  isolate --net --mount || {
    skip 'Kubernetes, because this machine allows no namespaces'
    exit
  }
  PATH=$KUBERNETES_BIN:$PATH
  unset "${!MUSTER_@}" "${!CONSUL_@}" http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
  cd "$tmp" || exit
  at_exit crash_all # an API server takes a minute to stop while it has watchers
  ip address add $api/32 dev lo
  openssl genrsa -out accounts.key 2048 2>/dev/null
  echo 'admin-token,admin,1,system:masters' >tokens.csv
  # etcd's data needs no disk, and a busy one would make the API server time out.
  mkdir etcd && mount -t tmpfs tmpfs etcd
  at_exit unmount_etcd
  spawn etcd etcd --data-dir etcd/data --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
}
unmount_etcd() { umount -l "$tmp/etcd"; }

# --- Kubernetes

api=192.0.2.1 # the API server refuses to advertise a loopback address
declare -A port=([prod]=6443 [stage]=6444 [twin]=6445)

# start_api NAME [CLUSTER ETCD-PORT]: starts an API server. The clusters share etcd, and nothing in it.
start_api() {
  spawn "api-$1" kube-apiserver --etcd-servers "http://127.0.0.1:${3:-2379}" --etcd-prefix "/${2:-$1}" --cert-dir "$tmp/certs-$1" \
    --bind-address $api --advertise-address $api --secure-port "${port[$1]}" --authorization-mode RBAC --token-auth-file tokens.csv \
    --service-account-issuer https://kubernetes.test --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --service-cluster-ip-range 10.96.0.0/16,fd96::/112 --disable-admission-plugins ServiceAccount --profiling=false
  pid[api-$1]=$!
  write_kubeconfig "$1" "admin-$1" '{token: admin-token}'
}
await_api() {
  await 120 "the API server of $1" curl -fsS -m 10 --cacert "certs-$1/apiserver.crt" -H 'Authorization: Bearer admin-token' "https://$api:${port[$1]}/readyz"
}

# write_kubeconfig CLUSTER NAME USER: writes NAME.yaml.
write_kubeconfig() {
  cat >"$2.yaml" <<EOF
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://$api:${port[$1]}", certificate-authority: certs-$1/apiserver.crt}}]
users: [{name: test, user: $3}]
EOF
}

# start_controller starts the controller that writes the slices of prod.
start_controller() {
  spawn controller kube-controller-manager --kubeconfig admin-prod.yaml --controllers endpointslice-controller,garbage-collector-controller \
    --leader-elect=false --secure-port 0 --kube-api-qps 500 --kube-api-burst 1000
  pid[controller]=$!
}

kube() { kubectl --kubeconfig "$tmp/admin-$1.yaml" --cache-dir "$tmp/kubectl" "${@:2}"; }

# drive COMMAND ARG...: runs main.go against prod and the DNS of the host vm.
drive() { "$tmp/build/kubernetes" -api "https://$api:${port[prod]}" -ca "$tmp/certs-prod/apiserver.crt" -token admin-token -dns "${ip[vm]}:8600" "$@"; }

# --- muster

ip=([server]=127.0.1.1 [vm]=127.0.1.2 [pod]=127.0.1.3 [second]=127.0.1.4 [stage]=127.0.1.5)
settings='"leave_on_terminate": false'
dig_seconds=5

http() { api "$1" "/v1/$2" "${@:3}"; }

# start_muster starts the server, and the machine vm with an instance of web.
start_muster() {
  init server
  start server
  ready server
  at server invite create -ttl 8760h -revoke-after 30m -service none >invitation 2>>enroll.log
  enroll vm "$clients" >>enroll.log
  echo '{"service": {"name": "web", "port": 80}}' >vm.d/web.json
  start vm
}

# enroll_pod HOST: enrolls a host for the source. Its DNS stays on its own address, whatever the shipped file says.
enroll_pod() {
  configure "$1" dns "\"addresses\": {\"dns\": \"${ip[$1]}\"}"
  set_up "$1" enroll -invitation-file invitation >>enroll.log 2>&1
}

# create_token CLUSTER RULE...: writes CLUSTER.token, which may write the cluster's nodes and has the rules.
create_token() {
  at server acl policy create -name "k8s-$1" -rules "node \"k8s-$1\" { policy = \"write\" } node \"k8s-$1.lease\" { policy = \"write\" } ${*:2}" >/dev/null
  at server acl token create -policy-name "k8s-$1" -format json | jq -r .SecretID >"$1.token"
}
