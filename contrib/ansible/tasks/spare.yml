# While another server is down, a restart would cost the quorum.
- ansible.builtin.import_tasks: healthy.yml

# Two servers count as healthy after the third has left.
- name: Require a server to spare
  ansible.builtin.fail:
    msg: A restart would cost the quorum. First bring all servers of the inventory into the cluster.
  when:
    - muster_health is not skipped
    - groups.muster_servers | length > 2
    - (muster_health.stdout | from_json).FailureTolerance == 0
