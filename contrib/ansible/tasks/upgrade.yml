- ansible.builtin.import_tasks: spare.yml

- name: Say what a real run does
  ansible.builtin.debug:
    msg: This host would be upgraded.
  changed_when: true
  when: ansible_check_mode

- name: Upgrade
  when: not ansible_check_mode
  block:
    - name: Install the package, which restarts the agent
      ansible.builtin.apt:
        deb: /var/cache/muster.deb

    # The package leaves the old agent running if the new program refuses its files.
    - name: Check that the new program runs
      ansible.builtin.shell: |
        [ "/proc/$(systemctl show -p MainPID --value muster)/exe" -ef /usr/bin/muster ] && exit
        muster validate -quiet /etc/muster.d
        echo 'The new program does not run. Correct its files, then run: systemctl restart muster' >&2
        exit 1
      changed_when: false

    - name: Wait until the agent is ready
      ansible.builtin.command: muster ready -current-settings
      register: muster_ready
      until: muster_ready is succeeded
      retries: "{{ muster_retries | default(60) }}"
      delay: 2
      changed_when: false

- ansible.builtin.import_tasks: healthy.yml
