# shellcheck shell=bash disable=SC2154 # uses site.sh
# The example inventory makes a whole cluster. Its settings then change, fail, and go back.

. "$repo/contrib/test/systemd/manual.sh"
hosts=(server1 server2 server3 web1)

files() { on "$1" sh -c 'cat /etc/muster.d/*ansible*' | sha256sum; }
has_setting() { on "$1" grep -c "$2" /etc/muster.d/site-ansible.json; }

step 'the example inventory founds a cluster, and a second run changes nothing'
new_site
cp "$site/example.yml" "$site/inventory.yml"
create "${hosts[@]}"
play --check -e muster_found=true
play -e muster_found=true
start_traffic
before=$(started "${hosts[@]}")
play
is '' changed

step 'wrong files replace nothing'
former=$(files web1)
script_service='"muster_services": [{"name": "web", "port": 8080, "check": {"http": "/"}},
  {"name": "job", "check": {"args": ["true"], "interval": "1s"}}]'
play_fails 'script checks are off' --limit web1 -e "{\"muster_settings\": {}, $script_service}"
on web1 tee /etc/muster.d/own.json <<<'{"check": {"name": "own", "args": ["true"], "interval": "1s"}}' >/dev/null
play_fails '/new/own.json' --limit web1 -e '{"muster_settings": {}}'
on web1 rm /etc/muster.d/own.json
play_fails 'The host keeps its files: ' --limit web1 -e '{"muster_settings": {"datacenter": "other"}}'
play_fails 'this host has enrolled as' --limit web1 -e '{"muster_settings": {"node_name": "other"}}'
is "$former" files web1

step '--check names a restart, and makes none'
play --check --limit web1 -e '{"muster_settings": {}}'
has 'would restart with new settings' "$tmp/play" || fail '--check names no restart'
[ "$(started "${hosts[@]}")" = "$before" ] || fail 'the playbook has restarted an agent'

step 'a port that is in use stops the change at the first host, which goes back'
former=$(files server1)
play_fails 'has its former files again' -e '{"muster_settings": {"ports": {"dns": 8080}}, "muster_retries": 10}'
[ "$(started "${hosts[@]}" | grep -cvxF "$before")" = 1 ] || fail 'the playbook has not stopped after one host'
for host in server1 server2 server3; do
  is "$former" files $host
  on $host muster ready -current-settings -wait 30s
done

step 'a change takes the leader last, and then the client'
password=$(tee -a "$tmp/secrets" </proc/sys/kernel/random/uuid)
sed -i "/&settings/a\\      watches: [{type: event, name: unused, args: ['true'], token: $password}]" "$site/inventory.yml"
leader=$(json '.Servers[] | select(.Leader).Node' on server1 muster operator raft list-peers)
play
order=$(started "${hosts[@]}" | sort -n | cut -d' ' -f2 | paste -sd' ')
[[ $order == *" $leader web1" ]] || fail "$leader was the leader, and the order was $order"
for host in "${hosts[@]}"; do is 1 has_setting "$host" watches; done

step 'scripts go off together with their service'
play --limit web1 -e "{$script_service}"
is "${address[web1]}" lookup server1 job
play --limit web1 -e '{"muster_settings": {}}'
is NXDOMAIN response lookup server1 job
on web1 test ! -e /etc/muster.d/site-ansible.json || fail 'the settings are still there'

step 'a run ends before its restart, and is repeated'
sed -i.whole 's/ansible.builtin.command: systemctl restart muster/ansible.builtin.meta: end_host/' "$site/tasks/settings.yml"
play --limit web1
mv "$site/tasks/settings.yml.whole" "$site/tasks/settings.yml"
before=$(started web1)
play --limit web1
started web1 | has_no -xF "$before" || fail 'the agent still runs with its former settings'
finish_traffic

step 'a token that makes DNS refuse names is taken back'
play_fails 'DNS refuses names' --limit web1 -e '{"muster_settings": {"acl": {"tokens": {"dns": "wrong"}}}}'
await 60 'web1 resolves names again' on web1 getent hosts web.service.consul

step 'programs reach the service by its name'
for host in "${hosts[@]}"; do
  is "200 ${address[web1]}" on "$host" curl -so /dev/null -w '%{http_code} %{remote_ip}' web.service.consul:8080
done

step 'the leader has a backup'
leader=$(json '.Servers[] | select(.Leader).Node' on server1 muster operator raft list-peers)
await 60 'a sound backup' on "$leader" sh -c 'ls /var/lib/muster/snapshots/*.snap | xargs -n 1 muster snapshot verify'

step 'Prometheus on another host scrapes all agents'
json .SecretID on server1 muster acl token create -policy-name prometheus >"$tmp/muster.token"
{
  printf 'global: {scrape_interval: 2s}\nscrape_configs:\n'
  block_with contrib/docs/use/monitoring.md yaml 'sd?service=muster'
} | sed "s|/etc/prometheus|$tmp|; s|127.0.0.1|${address[server1]}|" >"$tmp/prometheus.yml"
spawn prometheus "${in_netns[@]}" prometheus --config.file "$tmp/prometheus.yml" --storage.tsdb.path "$tmp/series"
await_match 60 'four agents are up' '*=> 4 @*' "${in_netns[@]}" promtool query instant http://127.0.0.1:9090 'sum(up)'
