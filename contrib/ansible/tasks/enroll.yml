- name: Enroll a host that needs it
  when: "'enrolled' not in muster_state and muster_init | default({}) is not changed"
  block:
    - name: Require a cluster
      ansible.builtin.fail:
        msg: >-
          No server can invite this host. That needs a leader, and a valid /etc/muster.d/tokens/management.token on a
          server. If most servers are lost, keep the data of the others, and follow the manual's fix/recovery.md.
          If there is no cluster yet, add "-e muster_found=true". All hosts must then be new, reachable, and within --limit.
      when: not muster_inviter and not (ansible_check_mode and muster_found | default(false) | bool)

    - name: Say what a real run does
      ansible.builtin.debug:
        msg: This host would become a {{ muster_role }}.
      changed_when: true
      when: ansible_check_mode

    # Enrolling revokes the host that has the name. After a rebuild, the cluster needs seconds to miss the former agent.
    - name: Wait until no running agent has its name
      ansible.builtin.command: muster members -format json
      delegate_to: "{{ muster_inviter or inventory_hostname }}"
      throttle: 5
      register: muster_members
      until: >-
        muster_members.rc != 0 or muster_name | lower not in
        muster_members.stdout | from_json | selectattr('Status', 'eq', 1) | map(attribute='Name') | map('lower')
      retries: "{{ muster_retries | default(60) }}"
      delay: 2
      changed_when: false
      ignore_errors: true
      no_log: true # the list is long
      when: not ansible_check_mode

    - name: Refuse the name of a running agent
      ansible.builtin.fail:
        msg: "{{ muster_members.stderr | default(taken, true) }}"
      vars:
        taken: Another host runs as {{ muster_name }}. Choose another muster_node, or stop that host's agent to replace it.
      when: muster_members is failed

    # The invitation names the node, so it also suits a rebuilt host.
    - name: Create its invitation
      ansible.builtin.command: >-
        muster invite create -ttl 1h -role {{ muster_role }} -node {{ muster_name | quote }}
        {{ muster_invite_flags | default('') }}
      delegate_to: "{{ muster_inviter or inventory_hostname }}"
      throttle: 5 # sshd allows ten sessions on a connection
      register: muster_invitation
      no_log: true
      when: not ansible_check_mode

    - name: Enroll
      ansible.builtin.command:
        cmd: muster enroll -if-needed -wait 2m {{ muster_flags | default('') }}
        stdin: "{{ muster_invitation.stdout }}"
      no_log: true
      when: not ansible_check_mode
  rescue:
    - name: Say why that failed
      ansible.builtin.fail:
        msg: "{{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"

# The token must outlive any one server. Each of them has it in its data anyway.
- name: Give every server the management token
  when: muster_role == 'server' and 'token' not in muster_state and muster_inviter not in ['', inventory_hostname]
  diff: false
  block:
    # A revoked server is not ready.
    - ansible.builtin.import_tasks: ready.yml

    - name: Read the management token
      ansible.builtin.slurp:
        src: /etc/muster.d/tokens/management.token
      delegate_to: "{{ muster_inviter or inventory_hostname }}"
      register: muster_token
      no_log: true

    - name: Write the management token
      ansible.builtin.copy:
        content: "{{ muster_token.content | b64decode }}"
        dest: /etc/muster.d/tokens/management.token
        mode: "0600"
      no_log: true

- ansible.builtin.import_tasks: healthy.yml
  when: "'enrolled' not in muster_state"
