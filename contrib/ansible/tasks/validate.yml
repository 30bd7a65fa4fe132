# Tries muster_settings and muster_services together with the host's other files. Nothing in /etc/muster.d changes here.
# /run/muster-ansible/new is that directory as it would be: the playbook's two files, and links to all others.

- name: Validate the files
  # With --check, a host that would get the package lacks the program that can judge its files.
  when: >-
    not ansible_check_mode or (['installed', 'enrolled', 'settings'] is subset(muster_state) and 'old' not in muster_state)
  check_mode: false
  block:
    - name: Link the host's other files
      ansible.builtin.shell: |
        set -e
        rm -rf /run/muster-ansible/new
        install -d -g muster -m 750 /run/muster-ansible /run/muster-ansible/new
        cd /run/muster-ansible/new
        ln -s /etc/muster.d/* .
        rm -f ansible-services.json site-ansible.json
      changed_when: false

    - name: Add the services
      ansible.builtin.copy:
        content: "{{ {'services': muster_services | default([])} | to_nice_json }}\n"
        dest: /run/muster-ansible/new/ansible-services.json
        group: muster
        mode: "0640"
      changed_when: false
      no_log: true # a definition may have a token or a password
      diff: false

    # The name sorts after enrolment.json, which would otherwise override keys such as "ui".
    - name: Add the settings
      ansible.builtin.copy:
        content: "{{ muster_settings | to_nice_json }}\n"
        dest: /run/muster-ansible/new/site-ansible.json
        group: muster
        mode: "0640"
      when: muster_settings | default({}, true) != {}
      changed_when: false
      no_log: true
      diff: false

    - name: Compare them with the present files
      ansible.builtin.shell: |
        cd /run/muster-ansible
        content() { [ ! -e "$1" ] || cat "$1"; }
        same() { [ "$(content "new/$1")" = "$(content "/etc/muster.d/$1")" ]; }

        same ansible-services.json || echo services
        same site-ansible.json || echo settings

        # A cancelled run may have replaced the settings without a restart.
        if [ -e former ]; then echo settings; fi
      register: muster_changes
      changed_when: false

    # "muster validate" knows no flags, so it accepts a script check while scripts are off. This check has the flags,
    # the user and the groups of the running agent.
    - name: Check that the agent would start with them
      ansible.builtin.shell: |
        set -e
        agent=/proc/$(systemctl show -p MainPID --value muster)
        [ -e "$agent" ] || { echo 'The agent does not run. See: journalctl -u muster' >&2; exit 1; }

        ids() { sed -n "s/^$1:\s*//p" "$agent/status" | xargs | tr ' ' ,; }
        sed -z '1,2d; s|/etc/muster\.d/*$|/run/muster-ansible/new|' "$agent/cmdline" |
          xargs -0 chroot --userspec="$(stat -c %u:%g "$agent")" --groups="$(ids Groups)" / \
            muster agent -check -hcl 'strict_service_files = true'
      when: muster_changes.stdout != ''
      changed_when: false

    # An upgrade may have moved the leader since the survey.
    - name: Ask for the leader
      ansible.builtin.command: muster operator raft list-peers -format json
      when: muster_role == 'server' and 'settings' in muster_changes.stdout_lines
      register: muster_raft
      until: muster_raft is succeeded
      retries: "{{ muster_retries | default(60) }}"
      delay: 2
      changed_when: false

    - name: Order the restarts
      vars:
        leaders: "{{ (muster_raft.stdout | default('{}') | from_json).Servers | default([]) | selectattr('Leader') }}"
        rank: "{{ 'leader' if muster_name in leaders | map(attribute='Node') else 'followers' }}"
      ansible.builtin.group_by:
        key: muster_changed_{{ 'clients' if muster_role == 'client' else rank }}
      when: "'settings' in muster_changes.stdout_lines"
      changed_when: false
  rescue:
    - name: Say why that failed
      ansible.builtin.fail:
        msg: "The host keeps its files: {{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}"
