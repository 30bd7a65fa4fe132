# Sets up and upgrades one datacenter on Debian or Ubuntu. The manual's run/automation.md explains it.
#
# Each step goes by what it finds on the hosts, so a cancelled run can be repeated.
# Tasks that handle a secret have no_log, and pass the secret on standard input.

- name: Prepare the hosts
  hosts: muster_servers:muster_clients
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_tasks: tasks/prepare.yml

- name: Found the cluster
  hosts: muster_servers[0]
  become: true
  gather_facts: false
  tasks:
    # A rebuilt first server looks like a new one. So every host of the inventory must have shown that it is empty.
    # One that is unreachable or outside --limit may hold the cluster.
    - name: Found the cluster, if told to and if all hosts are empty
      ansible.builtin.command: >-
        muster init -node {{ muster_name | quote }} {{ muster_flags | default('') }} {{ muster_init_flags | default('') }}
      when:
        - muster_found | default(false) | bool
        - (groups.muster_servers + groups.muster_clients | default([])) is subset(groups.muster_empty | default([]))
      register: muster_init
      no_log: true
      ignore_errors: true

    - name: Say why that failed
      ansible.builtin.fail:
        msg: "{{ muster_init.stderr | default(muster_init.msg) }}"
      when: muster_init is failed

- name: Enroll new and rebuilt hosts
  hosts: muster_servers:muster_clients
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_tasks: tasks/survey.yml
    - ansible.builtin.import_tasks: tasks/enroll.yml

- name: Upgrade one host at a time, and stop at the first failure
  hosts: muster_old_followers:muster_old_leader:muster_old_clients
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_tasks: tasks/upgrade.yml

# This follows the upgrades, because a setting or a definition may need the new release.
- name: Validate the settings and the services
  hosts: muster_servers:muster_clients
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_tasks: tasks/validate.yml

- name: Change the settings of one host at a time, and stop at the first failure
  hosts: muster_changed_followers:muster_changed_leader:muster_changed_clients
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_tasks: tasks/settings.yml

- name: Define the services, and set up the resolver
  hosts: muster_servers:muster_clients
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_tasks: tasks/services.yml

    # A revoked host reloads without an error, but its services are not in DNS.
    - ansible.builtin.import_tasks: tasks/ready.yml
    - ansible.builtin.import_tasks: tasks/resolver.yml
    - ansible.builtin.import_tasks: tasks/registered.yml
