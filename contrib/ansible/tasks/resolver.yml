- name: Let programs resolve the names of services
  ansible.builtin.command: muster resolver apply
  register: muster_apply
  changed_when: muster_apply.stdout is search('(?m)^(wrote|replaced|removed) ')
  when: muster_resolver | default(false) | bool and not ansible_check_mode
