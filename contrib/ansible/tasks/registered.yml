# A reload succeeds even if ACLs refuse a service, for example because the host's invitation does not name it.
# Only muster_services count here. Another program's service may be refused without failing the run.

- name: Ask which services ACLs refuse
  ansible.builtin.command: muster info -format json
  register: muster_info
  changed_when: false
  when: not ansible_check_mode

- name: Require that the host may register its services
  vars:
    acl: "{{ (muster_info.stdout | from_json).acl | default({}) }}" # missing while ACLs are off

    # muster accepts the keys of a definition in any case, and a service without an ID has its name as its ID.
    refusals: >-
      {% for definition in muster_services | default([], true) %}
      {%- set service = dict(definition | map('lower') | zip(definition.values())) %}
      {%- set field = 'refused service ' ~ service.id | default(service.name, true) %}
      {%- if field in acl %}
      {{ service.name }}: {{ acl[field] }}.
      {%- if service.token | default('') %}
      Give it a token that may write it.
      {%- else %}
      On a server, run: sudo muster host allow {{ muster_name | quote }} -service {{ service.name | quote }}
      {%- endif %};
      {%- endif %}
      {%- endfor %}
  ansible.builtin.fail:
    msg: "ACLs refuse these services of {{ muster_name }}. {{ refusals | trim | regex_replace(';$') }}"
  when: not ansible_check_mode and refusals | trim != ''
