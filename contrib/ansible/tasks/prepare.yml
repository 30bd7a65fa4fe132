# Finds out what a host needs, and installs a missing package. No running agent restarts here.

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

- name: Start an enrolled agent
  ansible.builtin.systemd:
    name: muster
    enabled: true
    state: started
  when: "'enrolled' in muster_state"
