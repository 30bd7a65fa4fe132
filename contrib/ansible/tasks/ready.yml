- name: Wait until the agent is ready
  ansible.builtin.command: muster ready
  register: muster_ready
  until: muster_ready is succeeded
  retries: "{{ muster_retries | default(60) }}"
  delay: 2
  changed_when: false
  when: not ansible_check_mode
