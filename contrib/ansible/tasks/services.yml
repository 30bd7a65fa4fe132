# One file has all of muster_services, so a service that leaves the list also leaves the host.
- name: Apply muster_services
  block:
    - name: Write the service file
      ansible.builtin.copy:
        content: "{{ {'services': muster_services | default([])} | to_nice_json }}\n"
        dest: /etc/muster.d/ansible-services.json
        group: muster
        mode: "0640"
        validate: muster validate %s
      no_log: true # a definition may have a token or a password
      diff: false
  rescue:
    - name: Say why that failed
      ansible.builtin.fail:
        msg: "muster_services is not applied: {{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

# A handler would not run after a cancelled run, or after a reload that failed.
- name: Reload the agent
  ansible.builtin.command: muster reload
  register: muster_reload
  changed_when: not ansible_check_mode and 'nothing changed' not in muster_reload.stdout
