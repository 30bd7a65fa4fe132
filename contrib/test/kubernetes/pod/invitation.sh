# shellcheck shell=bash disable=SC2034,SC2154 # a part of ../pod.sh
# The only server is replaced, so the pods' invitation names a dead address.

# outdated_invitations prints the IDs of the invitations that doctor finds older than the servers.
outdated_invitations() {
  { manage doctor -format json || true; } | sed -nE 's/.*the invitation ([0-9a-f]+) is older than.*/\1/p'
}
invitation=$(json '.[] | select(.RevokeAfter > 0).ID' manage invite list)

step 'server2 joins'
start_host server2
manage invite create -role server 2>/dev/null | on server2 muster enroll
soon 'both servers vote' 'server1 server2' voters manage
check_output 'doctor is content while server1 is there' '' outdated_invitations

step 'server1 leaves'
token=/etc/muster.d/tokens/management.token
podman exec server1 cat $token | on server2 install -m 600 /dev/stdin $token
manage leave
server=server2
soon 'server2 is the only voter' server2 voters manage
cut_power server1
soon 'doctor names the invitation' "$invitation" outdated_invitations

step 'a new pod cannot enroll'
kubectl -n muster rollout restart deployment/muster
await_match 120 'the pod asks the old address' "*${address[server1]}:8300*" \
  kubectl -n muster logs -l app.kubernetes.io/name=muster -c enroll

step 'kubernetes.md: replace the invitation'
replace_invitation() {
  new_invitation
  at_desk "$guide" 'patch secret'
  await_pods muster muster
}
without_loss replace_invitation
manage invite revoke "$invitation"
check_output 'doctor is content again' '' outdated_invitations

without_loss roll shop web # the Secret has kept its token
