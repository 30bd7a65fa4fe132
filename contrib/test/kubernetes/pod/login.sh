# shellcheck shell=bash disable=SC2154 # a part of ../pod.sh
# A pod logs in and reads a key, as logins.md says.

step 'logins.md: HTTPS on the servers'
on_server "$logins" 'muster tls ca create'
on_server "$logins" 'systemctl restart muster'
await 60 'the server is back' manage operator autopilot health

step 'logins.md: a pod logs in'
on "$server" tee /root/sa.pub <"$tmp/pki/sa.pub" >/dev/null
on_server "$logins" 'auth-method create'
copy_to_desk muster-agent-ca.pem
use_image new login.yaml
soon 'a pod finds the server' "${address[$server]}" from_pod consul

at_desk "$logins" 'kubectl apply -f login.yaml' >"$tmp/login.out" || fail "the login: $(kubectl -n shop logs reports)"
has -x 'Daily sales' "$tmp/login.out" || fail "the pod has not read the key: $(<"$tmp/login.out")"
is 0 json '[.[] | select(.AuthMethod == "k8s")] | length' manage acl token list

step 'an account without a policy gets no token'
sed 's/\([nN]ame\): reports/\1: stranger/' "$desk/login.yaml" | kubectl apply -f -
await_match 120 'the login is refused' '*403*' kubectl -n shop logs stranger
