#!/usr/bin/env bash
# Ansible's consul_kv and consul_session (Debian: ansible) with a token. A key that the token may not write fails the task.
# python-consul never sends the token for sessions, so the anonymous token may write them.
. "$(dirname "$0")/acl-server.sh"
require /usr/lib/python3/dist-packages/ansible_collections/community:ansible /usr/lib/python3/dist-packages/consul:python3-consul
secret=$(token ansible 'key_prefix "app/" { policy = "write" }')
token sessions 'session_prefix "" { policy = "write" }' >/dev/null
manage PUT acl/token/00000000-0000-0000-0000-000000000002 '{"Policies": [{"Name": "sessions"}]}' >/dev/null
cat >"$tmp/play.yml" <<YML
- hosts: localhost
  connection: local
  gather_facts: false
  vars: {ansible_python_interpreter: /usr/bin/python3}
  module_defaults:
    community.general.consul_kv: {host: $net.1, token: $secret}
    community.general.consul_session: {host: $net.1, token: $secret}
  tasks:
    - community.general.consul_kv: {key: app/color, value: red}
    - community.general.consul_session: {state: present, name: ansible, node: compat}
    - community.general.consul_session: {state: list}
      register: found
    - ansible.builtin.assert: {that: found.sessions | length == 1}
    - community.general.consul_kv: {key: other, value: red}
      register: refused
      failed_when: refused is not failed
YML
export ANSIBLE_LOCALHOST_WARNING=false ANSIBLE_NOCOLOR=1 HOME=$tmp LC_ALL=C.UTF-8
ansible-playbook -i localhost, "$tmp/play.yml" >"$tmp/play.log" 2>&1 || fail 'the playbook'
[ "$(manage GET 'kv/app/color?raw')" = red ] || fail 'the key was not written'
[ "$(manage GET 'kv/?keys')" = '["app/color"]' ] || fail 'a forbidden key was written'
echo 'ansible: modules consul_kv and consul_session with a token'
