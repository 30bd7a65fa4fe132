# shellcheck shell=bash disable=SC2154 # uses site.sh
# The playbook founds a cluster, and adds and rebuilds hosts. The founding switch stays on, as if by mistake.

found=(-e muster_found=true)
assert_empty() { on "$1" test ! -e /etc/muster.d/enrolment.json || fail "$1 has founded a cluster"; }

step 'nothing is founded with --check, or without the switch'
new_site
create server1 server2 server3 web1
play --check "${found[@]}"
on server1 test ! -e /usr/bin/muster || fail '--check has installed the package'
play_fails 'No server can invite this host'
assert_empty server1

step 'a first run fails halfway, and is repeated'
echo 'muster_flags: -bind 10.77.9.9' >"$site/host_vars/server3/wrong.yml"
play_fails '10.77.9.9 is no address of this host' "${found[@]}"
rm "$site/host_vars/server3/wrong.yml"
play "${found[@]}"
is 'server1 server2 server3' voters on server1 muster
start_traffic
survivors=$(started server2 server3 web1)

step 'a second run changes nothing'
play "${found[@]}"
is '' changed

step 'a new host enrolls while server1 is gone'
destroy server1
create web2
echo '        web2:' >>"$site/inventory.yml"
services=$site/host_vars/web2/services.yml
password=$(tee -a "$tmp/secrets" </proc/sys/kernel/random/uuid)
echo "muster_services: [{name: api, port: 8080, check: {http: /, header: {X-Key: [$password]}}}]" >"$services"
play_fails '[server1]: UNREACHABLE' --limit server1,web2
is "${address[web2]}" lookup server2 api

step 'a rebuilt server1 founds nothing while the others are out of reach'
destroy web2
create server1 web2
for host in server2 server3; do
  hang_up $host
  on $host systemctl stop ssh
done
play_fails 'No server can invite this host' "${found[@]}" --limit muster_servers
assert_empty server1

step 'server1 and a rebuilt client come back, although Ansible cannot reach server2'
on server3 systemctl start ssh
play "${found[@]}" --limit '!server2'
on server2 systemctl start ssh
is 'server1 web2' changed
is 'server1 server2 server3' voters on server1 muster
is "${address[web2]}" lookup server1 api
on server1 muster invite list >/dev/null || fail 'server1 lacks the management token'

step 'a wrong service changes nothing, and a removed one leaves DNS'
sed -i s/port/prot/ "$services"
play_fails 'services[0].prot: unknown key' --limit web2
on web2 muster validate -quiet /etc/muster.d
is "${address[web2]}" lookup server1 api
rm "$services"
play --limit web2
is NXDOMAIN response lookup server1 api

step 'the playbook refuses a repeated name, and a client among the servers'
play_fails 'The inventory repeats: web1' --limit web2 -e muster_node=web1
printf '[muster_servers]\nweb2\n' >"$site/moved"
play_fails 'has enrolled as the client web2' --limit web2 -i inventory.yml -i moved
on web2 test ! -e /etc/muster.d/tokens/management.token || fail 'a client has the management token'

step 'an invitation for the node replaces its key only on purpose'
key() { on web2 sha256sum /var/lib/muster/tls/agent-key.pem; }
former=$(key)
invitation=$(on server1 muster invite create -node web2)
on web2 muster enroll -if-needed <<<"$invitation"
is "$former" key
on web2 muster enroll <<<"$invitation"
key | has_no -xF "$former" || fail 'web2 has kept its key'

finish_traffic
[ "$(started server2 server3 web1)" = "$survivors" ] || fail 'the playbook has restarted an agent'

step 'the playbook stops if somebody has founded a second cluster by hand'
destroy server1
create server1
on server1 sh -c 'dpkg -i /packages/new/*.deb && muster init' >/dev/null
play_fails 'The servers name different leaders' --limit web2
