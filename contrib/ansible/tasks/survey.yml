# Finds the leader, and a server that can invite hosts. It also asks the servers outside --limit.

# The shell gives an exit code even on a host that lacks the program.
- name: Ask the servers for their leader
  ansible.builtin.shell: muster operator raft list-peers -format json
  delegate_to: "{{ item }}"
  loop: "{{ groups.muster_servers }}"
  run_once: true
  register: muster_peers
  ignore_unreachable: true
  ignore_errors: true # with run_once, an unreachable server would otherwise end the play
  failed_when: false
  changed_when: false
  check_mode: false

- name: Find those with a valid management token
  ansible.builtin.shell: muster invite list >/dev/null
  delegate_to: "{{ item }}"
  loop: "{{ muster_peers.results | selectattr('rc', 'defined') | rejectattr('rc') | map(attribute='item') }}"
  run_once: true
  register: muster_tokens
  failed_when: false
  changed_when: false
  check_mode: false

- name: Note the answers
  ansible.builtin.set_fact:
    muster_inviter: "{{ muster_tokens.results | rejectattr('rc') | map(attribute='item') | first | default('') }}"
    muster_leaders: >-
      {{ muster_peers.results | selectattr('rc', 'defined') | rejectattr('rc') | map(attribute='stdout')
         | map('from_json') | map(attribute='Servers') | flatten | selectattr('Leader') | unique(attribute='ID')
         | map(attribute='Node') }}
  run_once: true

- name: Refuse to choose between two clusters
  ansible.builtin.fail:
    msg: >-
      The servers name different leaders: {{ muster_leaders | join(', ') }}.
      If another run says the same, they are in different clusters. Run "sudo muster doctor" on each.
  when: muster_leaders | length > 1
  run_once: true

- name: Order the upgrades
  ansible.builtin.group_by:
    key: muster_old_{{ 'clients' if muster_role == 'client' else 'leader' if muster_name in muster_leaders else 'followers' }}
  when: "['installed', 'enrolled', 'old'] is subset(muster_state)"
  changed_when: false
