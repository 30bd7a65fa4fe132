#!/usr/bin/env bash
# The current Ansible (conda-forge) has modules that read an object, change it and send all of it back. A playbook must
# work a second time, after a restart of the agent.
. "$(dirname "$0")/acl-server.sh"
require /usr/lib/python3/dist-packages/consul:python3-consul
# Compiling the modules of all collections would take minutes.
micromamba create -q -y --no-pyc -p "$tmp/ansible" -c conda-forge ansible==13.4.0 requests >"$tmp/install.log" 2>&1 ||
  fail 'install Ansible'
key=$("$tmp/ansible/bin/openssl" genpkey -algorithm ed25519 | "$tmp/ansible/bin/openssl" pkey -pubout | jq -Rs .)

cat >"$tmp/play.yml" <<YML
- hosts: localhost
  connection: local
  gather_facts: false
  vars: {ansible_python_interpreter: $tmp/ansible/bin/python3}
  module_defaults:
    group/community.general.consul: {host: $net.1, token: root}
    community.general.consul_kv: {host: $net.1, token: root}
  tasks:
    - community.general.consul_agent_service: {name: web, service_port: "{{ port }}", tags: [a], meta: {k: v}}
    - community.general.consul_agent_check: {name: port, id: port, service_id: web, tcp: "$http", interval: 10s}
    - community.general.consul_agent_check: {name: page, id: page, service_id: web, http: "http://$http/v1/health/live", interval: 10s, timeout: 2s}
    - community.general.consul_agent_check: {name: beat, id: beat, service_id: web, ttl: 1h, notes: "{{ note }}"}
    - community.general.consul_kv: {key: app/note, value: "{{ note }}"}
      vars: {ansible_python_interpreter: /usr/bin/python3} # the only module here that needs python-consul
    - community.general.consul_session: {state: list}
    - community.general.consul_policy: {name: reader, description: "{{ note }}", rules: 'key_prefix "" { policy = "read" }'}
    - community.general.consul_role: {name: app, description: "{{ note }}", policies: [{name: reader}]}
    - community.general.consul_token: {accessor_id: 10000000-0000-4000-8000-000000000001, description: "{{ note }}", roles: [{name: app}]}
    - community.general.consul_auth_method:
        {name: jobs, type: jwt, description: "{{ note }}", max_token_ttl: 1h, config: {JWTSupportedAlgs: [EdDSA], JWTValidationPubKeys: [$key]}}
    - community.general.consul_binding_rule: {name: app, description: "{{ note }}", auth_method: jobs, bind_type: role, bind_name: app}
YML

export ANSIBLE_LOCALHOST_WARNING=false ANSIBLE_NOCOLOR=1 ANSIBLE_PIPELINING=true HOME=$tmp LC_ALL=C.UTF-8
play() { # PORT NOTE
  "$tmp/ansible/bin/ansible-playbook" -i localhost, -e "port=$1 note=$2" "$tmp/play.yml" >"$tmp/play.log" 2>&1 || fail "the $2 run"
}
shows() { manage GET "$1" | jq -r "$2"; }

play 80 first
restart_server
play 81 second

is 81 shows agent/service/web .Port
is 'beat page port' shows agent/checks 'keys[]'
is second shows agent/checks .beat.Notes
is second manage GET 'kv/app/note?raw'
for object in policy/name/reader role/name/app token/10000000-0000-4000-8000-000000000001 auth-method/jobs; do
  is second shows "acl/$object" .Description
done
is 'app: second' shows acl/binding-rules '.[].Description'
echo 'ansible: the current modules change their objects in a second run'
