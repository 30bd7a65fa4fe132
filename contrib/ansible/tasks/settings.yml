# Restarts an agent with the files from validate.yml. The services change in the same step, because the former ones may
# need the former settings. /run/muster-ansible/former has the files to go back to, until the agent has restarted.

- ansible.builtin.import_tasks: spare.yml

- name: Say what a real run does
  ansible.builtin.debug:
    msg: This agent would restart with new settings.
  changed_when: true
  when: ansible_check_mode

- name: Change the settings
  when: not ansible_check_mode
  vars:
    copy_files: |
      # copy_files FROM TO: a file that FROM lacks also leaves TO.
      copy_files() {
        for file in site-ansible.json ansible-services.json; do
          if [ -e "$1/$file" ]; then
            cp -p "$1/$file" "$2/.$file.tmp"
            mv "$2/.$file.tmp" "$2/$file"
          else
            rm -f "$2/$file"
          fi
        done
      }
  block:
    - name: Replace the files
      ansible.builtin.shell: |
        set -e
        {{ copy_files }}
        cd /run/muster-ansible

        if [ ! -e former ]; then
          mkdir -p former.tmp
          copy_files /etc/muster.d former.tmp
          mv former.tmp former
        fi

        copy_files new /etc/muster.d

    - name: Restart the agent
      ansible.builtin.command: systemctl restart muster

    - name: Wait until it runs with the new settings
      ansible.builtin.command: muster ready -current-settings
      register: muster_ready
      until: muster_ready is succeeded
      retries: "{{ muster_retries | default(60) }}"
      delay: 2
      changed_when: false

    - ansible.builtin.import_tasks: healthy.yml

    # With a wrong token the agent is ready, but DNS refuses every name.
    - name: Ask for the state of its tokens
      ansible.builtin.command: muster info -format json
      register: muster_info
      changed_when: false

    - name: Require tokens that work
      vars:
        acl: "{{ (muster_info.stdout | from_json).acl | default({}) }}" # missing while ACLs are off
        consequences:
          dns: DNS refuses names
          agent: the agent cannot keep its own node in the catalog
          default: HTTP requests without a token are refused
          config_file_service_registration: services in config files are not registered
        unusable: >-
          {% for token in consequences if token ~ '_error' in acl %}
          {{ consequences[token] }}, because the agent cannot use its {{ token }} token: {{ acl[token ~ '_error'] }}.
          {% endfor %}
      ansible.builtin.fail:
        msg: "{{ unusable | trim }}"
      when: unusable | trim != ''

    - name: Forget the former files
      ansible.builtin.file:
        path: /run/muster-ansible/former
        state: absent

  # Valid settings can still fail, as with a port that is in use.
  rescue:
    - name: Go back to the former files
      ansible.builtin.shell: |
        set -e
        {{ copy_files }}
        cd /run/muster-ansible
        [ -e former ] || exit 0

        copy_files former /etc/muster.d
        systemctl restart muster
        rm -r former

    - name: Say why that failed
      ansible.builtin.fail:
        msg: >-
          The new settings have failed, and the host has its former files again:
          {{ ansible_failed_result.stderr | default(ansible_failed_result.msg, true) }}

# With a new DNS port, the host's lookups must not wait for all other hosts.
- ansible.builtin.import_tasks: resolver.yml
