- name: Wait until all servers are healthy and vote
  ansible.builtin.command: muster operator autopilot health -format json
  register: muster_health
  until: muster_health is succeeded
  retries: "{{ muster_retries | default(60) }}"
  delay: 2
  changed_when: false
  when: muster_role == 'server' and not ansible_check_mode
