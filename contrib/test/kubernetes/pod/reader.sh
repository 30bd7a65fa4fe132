# shellcheck shell=bash disable=SC2034,SC2154 # a library of ../pod.sh
# What a reader does with the two guides, and how the callers judge the result.

guide=$repo/contrib/docs/integrate/kubernetes.md
logins=$repo/contrib/docs/integrate/logins.md
server=server1 # it has the management token
desk=$tmp/desk # the reader's directory on the machine with kubectl

# on_server PAGE TEXT and at_desk PAGE TEXT run the sh block that contains the text.
on_server() {
  local commands
  commands=$(block_with "$1" sh "$2") || exit
  podman exec -w /root "$server" bash -e -o pipefail -c "$commands" >/dev/null
}
at_desk() {
  local commands
  commands=$(block_with "$1" sh "$2") || exit
  (cd "$desk" && PATH=$tmp/bin:$PATH bash -e -o pipefail -c "$commands")
}

manage() { podman exec "$server" muster "$@"; }
copy_to_desk() { podman exec "$server" cat "/root/$1" >"$desk/$1"; }

# register SERVICE ADDRESS: adds a service on a node without an agent.
register() {
  local secret
  secret=$(podman exec "$server" cat /etc/muster.d/tokens/management.token)
  podman exec "$server" curl -fsS -o /dev/null -X PUT -H "X-Consul-Token: $secret" 127.0.0.1:8500/v1/catalog/register \
    -d "{\"Node\": \"$1\", \"Address\": \"$2\", \"Service\": {\"Service\": \"$1\"}}"
}

# use_image TAG FILE: edits the image in a file on the desk.
use_image() { sed -i -E "s|[^ ]+/muster:[^ ]+|localhost/muster:$1|" "$desk/$2"; }

# new_invitation [SED-SCRIPT]: runs the guide's first command, changed by the script, and copies the invitation.
new_invitation() {
  podman exec -w /root "$server" sh -c "$(grep -F 'muster invite create' "$guide" | sed "${1-}")" 2>/dev/null
  copy_to_desk invitation
}

# --- The agents

# agents FILTER: prints what a filter of jq selects in each of the agents' pods.
agents() { kubectl -n muster get pods -o json | jq -r ".items[] | $1"; }
in_agent() { kubectl -n muster exec deployment/muster -- "$@"; }

# await_pods NAMESPACE DEPLOYMENT: waits for a rollout, and until the old pods have stopped.
await_pods() {
  await_rollout "$@"
  poll 90 0 count_terminating "$1" || fail "$1 still has $got terminating pods"
}
count_terminating() { kubectl -n "$1" get pods -o json | jq '[.items[].metadata.deletionTimestamp | values] | length'; }

apply_agents() {
  kubectl apply -f "$desk/agents.yaml"
  await_pods muster muster
}

# allow_shop_names adds shop-* to the names that the agents may copy. A second call changes nothing.
allow_shop_names() {
  sed -i 's/shop = \["web"\]/shop = ["web", "shop-*"]/' "$desk/agents.yaml"
  on_server "$guide" 'muster acl policy update'
  apply_agents
}

# roll NAMESPACE DEPLOYMENT
roll() {
  kubectl -n "$1" rollout restart "deployment/$2"
  await_pods "$@"
}

# pod_is_sound fails the script if an agent warns of its data directory, or if doctor finds fault with the pod's files.
# What doctor says about the speed and the space of the disk depends on the machine.
pod_is_sound() {
  kubectl -n muster logs -l app.kubernetes.io/name=muster --tail -1 | has_no 'data directory'

  in_agent muster doctor -format json >"$tmp/doctor.json" || true
  jq -e '.. | objects | select(.Check == "disk").Level != "skip"' "$tmp/doctor.json" >/dev/null ||
    fail "doctor has not checked the disk: $(<"$tmp/doctor.json")"
  has_no -E 'chown|chmod|sudo' "$tmp/doctor.json"
}

# --- The callers

# soon WHAT WANT COMMAND...: like is, with time for Kubernetes.
soon() {
  poll 120 "$2" one_line "${@:3}" || fail "$1: got '$got' and exit code $got_status, want '$2' $(<"$tmp/stderr")"
  echo "ok: $1"
}

# from_pod SERVICE and from_host SERVICE print the addresses that a program there gets.
from_pod() { kubectl exec caller -c web -- caller "$1.service.consul"; }
from_host() { podman exec db1 dig @127.0.0.1 -p 8600 +short "$1.service.consul" "${@:2}"; }

ready_web_pods() {
  kubectl -n shop get endpointslices -l kubernetes.io/service-name=web -o json |
    jq -r '.items[].endpoints[] | select(.conditions.ready).addresses[0]'
}

# Two callers in a pod ask for web and db, and one on the host db1 asks for web.
callers=(pod-web pod-db host-web)
calls_of() {
  case $1 in
    pod-*) kubectl logs caller -c "${1#pod-}" ;;
    *) podman exec db1 cat /root/calls ;;
  esac
}
count_calls() { calls_of "$1" | wc -l; }
has_called() { [ "$(count_calls "$1")" -ge "$2" ]; }

# without_loss COMMAND...: fails the script if a caller loses a request while the command runs, or just after it.
without_loss() {
  local caller
  local -A before
  for caller in "${callers[@]}"; do before[$caller]=$(count_calls "$caller"); done

  "$@"

  for caller in "${callers[@]}"; do
    await 60 "$caller goes on calling" has_called "$caller" $(($(count_calls "$caller") + 10))
    calls_of "$caller" | tail -n "+$((before[$caller] + 1))" >"$tmp/calls"
    has_no -v ' ok ' "$tmp/calls" || fail "$caller lost requests in: $*"
    echo "ok: $caller lost none of $(wc -l <"$tmp/calls") requests; the slowest took $(sort -k3n "$tmp/calls" | tail -n 1 | cut -d' ' -f3-)"
  done
}

# await_callers waits until the last request of each caller has succeeded.
await_callers() {
  local caller
  for caller in "${callers[@]}"; do await_match 120 "$caller succeeds" '* ok *' last_call_of "$caller"; done
}
last_call_of() { calls_of "$1" | tail -n 1; }
