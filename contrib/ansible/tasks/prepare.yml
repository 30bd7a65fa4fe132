# Finds out what a host needs, and installs a missing package. No running agent restarts here.

- name: Refuse two hosts with one node name
  vars:
    names: >-
      {% for host in groups.muster_servers | union(groups.muster_clients | default([])) %}
      {{ hostvars[host].muster_node | default(host) | lower }}
      {% endfor %}
    repeated: "{% set all = names.split() %}{% for name in all | unique if all.count(name) > 1 %} {{ name }}{% endfor %}"
  ansible.builtin.fail:
    msg: "Give each host its own muster_node. The inventory repeats:{{ repeated }}"
  when: repeated | default('', true) != ''
  run_once: true

- name: Copy the package
  ansible.builtin.copy:
    src: "{{ muster_package }}"
    dest: /var/cache/muster.deb
    mode: "0644"
  register: muster_copy

- name: Look at the host
  ansible.builtin.shell: |
    if [ -e /usr/bin/muster ]; then echo installed; fi
    if [ -e /var/lib/muster/node-id ]; then echo data; fi
    if [ -e /var/lib/muster/tls/invitation ]; then echo enrolled; fi
    if [ -e /etc/muster.d/enrolment.json ]; then echo settings; fi
    if [ -e /etc/muster.d/tokens/management.token ]; then echo token; fi

    installed=$(dpkg-query -W -f '${db:Status-Status} ${Version}' muster)
    if [ "$installed" != "installed $(dpkg-deb -f /var/cache/muster.deb Version)" ]; then echo old; fi

    # An upgrade has replaced the program, but has not restarted the agent.
    pid=$(systemctl show -p MainPID --value muster)
    if [ "$pid" != 0 ] && ! [ "/proc/$pid/exe" -ef /usr/bin/muster ]; then echo old; fi
  register: muster_look
  changed_when: false
  check_mode: false

- name: Note what it is
  ansible.builtin.set_fact:
    muster_name: "{{ muster_node | default(inventory_hostname) }}"
    muster_role: "{{ 'server' if 'muster_servers' in group_names else 'client' }}"
    muster_state: "{{ muster_look.stdout_lines + (['old'] if ansible_check_mode and muster_copy is changed else []) }}"

- name: Refuse an agent that was configured by hand
  ansible.builtin.fail:
    msg: An agent has run here without enrolling. See "Enroll a running cluster" in the manual's reference/enrolment.md.
  when: "'data' in muster_state and 'enrolled' not in muster_state"

- name: Note that it is empty
  ansible.builtin.group_by:
    key: muster_empty
  when: "'enrolled' not in muster_state and 'settings' not in muster_state"
  changed_when: false

- name: Install the package
  ansible.builtin.apt:
    deb: /var/cache/muster.deb
  when:
    - "'enrolled' not in muster_state or 'installed' not in muster_state"
    - not ansible_check_mode

- name: Restore the settings of a host that has kept only its data
  ansible.builtin.command: muster enroll -restore
  when: "'enrolled' in muster_state and 'settings' not in muster_state"

# A client among the servers would get the management token. A server among the clients would restart without regard
# for the quorum. A host that is rebuilt under another name would lose its limit on services.
- name: Read the role and the name with which the host has enrolled
  ansible.builtin.shell: |
    name=$(sed -n 's/.*"node_name": *"\([^"]*\)".*/\1/p' /etc/muster.d/enrolment.json)
    if grep -q '"server": *true' /etc/muster.d/enrolment.json; then echo "server $name"; else echo "client $name"; fi
  register: muster_identity
  changed_when: false
  check_mode: false
  when: "'enrolled' in muster_state and ('settings' in muster_state or not ansible_check_mode)"

- name: Refuse a host that the inventory describes differently
  ansible.builtin.fail:
    msg: >-
      This host has enrolled as the {{ muster_identity.stdout }}, and the inventory makes it the {{ muster_role }}
      {{ muster_name }}. Correct its group or its muster_node. To change the host, revoke and rebuild it.
  when: muster_identity is not skipped and muster_identity.stdout | lower != muster_role ~ ' ' ~ muster_name | lower

- name: Start an enrolled agent
  ansible.builtin.systemd:
    name: muster
    enabled: true
    state: started
  when: "'enrolled' in muster_state"
