#!/usr/bin/env bash
# Ansible's modules (Debian: ansible) register a service and write keys through a client agent, and change nothing the second time.
. "$(dirname "$0")/client.sh"
# Another stage may have installed only ansible-core, which has the program but not the modules.
require /usr/lib/python3/dist-packages/ansible_collections/community:ansible /usr/lib/python3/dist-packages/consul:python3-consul
cat >"$tmp/play.yml" <<YML
- hosts: localhost
  connection: local
  gather_facts: false
  vars: {ansible_python_interpreter: /usr/bin/python3}
  tasks:
    - community.general.consul: {host: $net.9, service_name: web, service_port: 80, tags: [a], tcp: "$net.9:8500", interval: 10s}
    - community.general.consul_kv: {host: $net.9, key: app/color, value: red}
    - community.general.consul_session: {host: $net.9, state: list}
YML
export ANSIBLE_LOCALHOST_WARNING=false ANSIBLE_NOCOLOR=1 HOME=$tmp LC_ALL=C.UTF-8
play() { # CHANGES
  ansible-playbook -i localhost, "$tmp/play.yml" >"$tmp/play.log" 2>&1 || fail 'the playbook'
  has -E "ok=3 +changed=$1 .*failed=0" "$tmp/play.log" || fail "want $1 changes"
}
play 3
[ "$(curl -sf "http://$http/v1/kv/app/color?raw")" = red ] || fail 'the key was not written'
await_match 30 'the service is in the catalog' '*"Port":80*' curl -sf "http://$http/v1/health/service/web"
for how in crash_and_restart_client restart_client; do
  "$how"
  curl -sf "http://$http/v1/agent/services" | has '"web"' || fail "the service is lost after $how"
done
play 2 # the modules register services and list sessions each time
echo "ansible: modules consul, consul_kv and consul_session"
