# shellcheck shell=bash disable=SC2154 # uses site.sh
# The playbook takes over a cluster of the last release that was set up by hand, and upgrades it.

hosts=(server1 server2 server3 web1)

step 'a cluster of the last release'
new_site
create "${hosts[@]}"
for host in "${hosts[@]}"; do on "$host" sh -c "dpkg -i /packages/old/$last_release/*.deb" >/dev/null; done
invitations=$(on server1 muster init -format json)
for host in server2 server3; do jq -r .ServerInvitation <<<"$invitations" | on $host muster enroll; done
jq -r .ClientInvitation <<<"$invitations" | on web1 muster enroll
play -e "muster_package=$(echo "$old_packages/$last_release"/*.deb)"
is 'server1 server2 server3' voters on server1 muster
start_traffic

step '--check names the hosts to upgrade'
play --check --limit server2
has 'would be upgraded' "$tmp/play" || fail '--check names no upgrade'

step 'no agent restarts while a server is down'
before=$(started server1 server2 web1)
on server3 systemctl stop muster
play_fails 'RETRYING: [server2]: Wait until all servers are healthy' --limit '!server3' -e muster_retries=1
[ "$(started server1 server2 web1)" = "$before" ] || fail 'the playbook has restarted an agent'

step 'the upgrade stops at a server that keeps its old program'
on server2 tee /etc/muster.d/wrong.json <<<'{"log_levle": "info"}' >/dev/null
play_fails 'The new program does not run'
[ "$(started server1 server2 web1)" = "$before" ] || fail 'the playbook has gone on'
on server2 rm /etc/muster.d/wrong.json
on server2 systemctl restart muster

step 'the upgrade takes the leader last, and then the client'
leader=$(json '.Servers[] | select(.Leader).Node' on server1 muster operator raft list-peers)
play
order=$(started "${hosts[@]}" | sort -n | cut -d' ' -f2 | paste -sd' ')
[[ $order == *" $leader web1" ]] || fail "$leader was the leader, and the order was $order"
for host in "${hosts[@]}"; do
  # shellcheck disable=SC2016 # the host expands it
  on "$host" sh -c 'cmp - "/proc/$(systemctl show -p MainPID --value muster)/exe"' <"$MUSTER"
done
finish_traffic
