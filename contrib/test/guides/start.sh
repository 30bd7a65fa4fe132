# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A cluster with one service, a resolver and Prometheus.

open_page start.md
enter server1 'muster init' | grep ^muster1_ >"$tmp/invitations"
for host in server2 server3; do sed -n 1p "$tmp/invitations" | on $host muster enroll; done
sed -n 2p "$tmp/invitations" | on web1 muster enroll

run web1 /etc/muster.d/web.json
enter web1 site
enter web1 'muster reload'
enter server1 'resolver apply' >/dev/null
is 'hello from web1' enter server1 curl

run server1 'token create'
run server1 'job_name: muster'
await_match 60 'the agent is scraped' '*=> 1 @*' enter server1 promtool

on web1 kill "$(on web1 pidof python3)"
stays_out web 'connection refused'

open_page use/resolver.md
save server2 ini Domains= /etc/systemd/resolved.conf.d/consul.conf
on server2 systemctl restart systemd-resolved
await 30 'a program resolves a name' on server2 getent hosts web1.node.consul
