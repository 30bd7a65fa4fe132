#!/usr/bin/env bash
# Ansible's modules (Debian: ansible) register a service and write keys through a client agent, and change nothing the second time.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=client.sh disable=SC1091,SC2154
. ./client.sh
packages curl:curl ansible-playbook:ansible /usr/lib/python3/dist-packages/consul:python3-consul
cat >"$dir/play.yml" <<YML
- hosts: localhost
  connection: local
  gather_facts: false
  vars: {ansible_python_interpreter: /usr/bin/python3}
  tasks:
    - community.general.consul: {host: $net.9, service_name: web, service_port: 80, tags: [a], tcp: "$net.9:8500", interval: 10s}
    - community.general.consul_kv: {host: $net.9, key: app/color, value: red}
    - community.general.consul_session: {host: $net.9, state: list}
YML
export ANSIBLE_LOCALHOST_WARNING=false ANSIBLE_NOCOLOR=1 HOME=$dir LC_ALL=C.UTF-8
play() { ansible-playbook -i localhost, "$dir/play.yml" >"$dir/play.log" 2>&1 || fail 'the playbook'; grep -qE "ok=3 +changed=$1 .*failed=0" "$dir/play.log" || fail "want $1 changes"; }
play 3
[ "$(curl -sf "http://$http/v1/kv/app/color?raw")" = red ] || fail 'the key'
[ "$(curl -sf "http://$http/v1/health/service/web" | grep -c '"Port":80')" = 1 ] || fail 'the service'
restart_client
curl -sf "http://$http/v1/agent/services" | grep '"web"' >/dev/null || fail 'the service after a restart'
play 2 # the modules register services and list sessions each time
echo "ansible: modules consul, consul_kv and consul_session"
