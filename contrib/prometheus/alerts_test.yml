# Each rule fires when it is to, and not before: promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: services fail, and their alerts outlast the server a and the quorum
    interval: 1m
    input_series:
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="a", datacenter="dc1"}', values: '0x9 stale'}
      - {series: 'muster_services_unnamed{job="muster", instance="a", datacenter="dc1", reason="hidden", status="down"}', values: '1x9 stale'}
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="b", datacenter="dc1"}', values: '0x10 60+60x10'}
      - {series: 'muster_services_unnamed{job="muster", instance="b", datacenter="dc1", reason="hidden", status="down"}', values: '1x20'}
      - {series: 'muster_service_status{job="muster", instance="a", datacenter="dc1", service="db"}', values: '2x9 stale'}
      - {series: 'muster_service_status{job="muster", instance="b", datacenter="dc1", service="db"}', values: '2x20'}
      - {series: 'muster_service_status{job="muster", instance="b", datacenter="dc1", service="web"}', values: '1x20'}
      - {series: 'muster_service_status{job="muster", instance="b", datacenter="dc1", service="restarts"}', values: '0 0 2 0x17'}
    alert_rule_test:
      - eval_time: 9m
        alertname: MusterServiceDown
        exp_alerts: &down
          - exp_labels: {severity: critical, job: muster, datacenter: dc1, service: db}
            exp_annotations:
              summary: "dc1: db has no healthy instance"
              description: "muster why db shows the checks that fail."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicedown"
          - exp_labels: {severity: critical, job: muster, datacenter: dc1, reason: hidden, status: down}
            exp_annotations:
              summary: "dc1: 1 unnamed services have no healthy instance"
              description: "muster checks -all shows the checks that fail."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicedown"
      - {eval_time: 10m15s, alertname: MusterServiceDown, exp_alerts: *down}
      - {eval_time: 20m, alertname: MusterServiceDown, exp_alerts: *down}
      - {eval_time: 4m, alertname: MusterServiceDegraded}
      - eval_time: 20m
        alertname: MusterServiceDegraded
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, datacenter: dc1, service: web}
            exp_annotations:
              summary: "dc1: More than half of the instances of web fail"
              description: "muster why web shows the checks that fail."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicedegraded"
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{service="restarts", alertstate="firing"}[20m])', eval_time: 20m}

  - name: a server that is cut off neither keeps an alert nor hides one, and a service flaps
    interval: 30s
    input_series:
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="a", datacenter="dc1"}', values: '0x40'}
      - {series: 'muster_services_unnamed{job="muster", instance="a", datacenter="dc1", reason="hidden", status="down"}', values: '0x40'}
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="b", datacenter="dc1"}', values: '0+30x40'}
      - {series: 'muster_services_unnamed{job="muster", instance="b", datacenter="dc1", reason="hidden", status="down"}', values: '0x40'}
      - {series: 'muster_service_status{job="muster", instance="a", datacenter="dc1", service="db"}', values: '2x4 0x36'}
      - {series: 'muster_service_status{job="muster", instance="b", datacenter="dc1", service="db"}', values: '2x40'}
      - {series: 'muster_service_status{job="muster", instance="a", datacenter="dc1", service="web"}', values: '0x4 2x36'}
      - {series: 'muster_service_status{job="muster", instance="b", datacenter="dc1", service="web"}', values: '0x40'}
      - {series: 'muster_service_status{job="muster", instance="a", datacenter="dc1", service="flaps"}', values: '1 2 1 2 1 2 1 2 1 2 1 2 1 2'}
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertname=~"MusterService.*", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="MusterServiceDown", service="web"}', value: 1}
          - {labels: '{alertname="MusterServiceDegraded", service="flaps"}', value: 1}

  - name: the targets have a label service, and the job lacks honor_labels
    interval: 1m
    input_series:
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="a", service="muster", datacenter="dc1"}', values: '0x10'}
      - {series: 'muster_services_unnamed{job="muster", instance="a", service="muster", datacenter="dc1", reason="hidden", status="down"}', values: '1x10'}
      - {series: 'muster_service_status{job="muster", instance="a", service="muster", datacenter="dc1", exported_service="db"}', values: '2x10'}
      - {series: 'muster_service_status{job="muster", instance="a", service="muster", datacenter="dc1", exported_service="cache"}', values: '2x10'}
      - {series: 'muster_service_status{job="muster", instance="a", service="muster", datacenter="dc1", exported_service="web"}', values: '1x10'}
      - {series: 'muster_service_status{job="muster", instance="a", service="muster", datacenter="dc1", exported_service="muster"}', values: '0x10'}
      - {series: 'muster_tag_conflict{job="muster", instance="a", service="muster", exported_service="redis", tag="primary", holder="r1", rival="r2"}', values: '1x10'}
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertname=~"MusterService.*|MusterTagConflict", alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="MusterServiceDown", service="db"}', value: 1}
          - {labels: '{alertname="MusterServiceDown", service="cache"}', value: 1}
          - {labels: '{alertname="MusterServiceDown"}', value: 1} # the hidden one
          - {labels: '{alertname="MusterServiceDegraded", service="web"}', value: 1}
          - {labels: '{alertname="MusterTagConflict", service="redis"}', value: 1}

  - name: Prometheus restarts, and finds no targets
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x5 stale'}
      - {series: 'up{job="node", instance="a"}', values: '1x10'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="MusterNoTargets"}', eval_time: 5m}
      - {expr: 'count(ALERTS{alertname="MusterNoTargets", alertstate="firing"})', eval_time: 9m, exp_samples: [{labels: '{}', value: 1}]}

  - name: the recursors of a fail, and one of those of b
    interval: 1m
    input_series:
      - {series: 'muster_recursor_tries_total{job="muster", instance="a", result="ok"}', values: '9x20'}
      - {series: 'muster_recursor_tries_total{job="muster", instance="a", result="timeout"}', values: '0+9x20'}
      - {series: 'muster_recursor_tries_total{job="muster", instance="b", result="ok"}', values: '0+9x20'}
      - {series: 'muster_recursor_tries_total{job="muster", instance="b", result="other"}', values: '0+9x20'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="MusterRecursorsFail", alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: a server goes down and no leader is left
    interval: 15s
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x8 0x20'}
      - {series: 'up{job="muster", instance="b"}', values: '1x28'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc1"}', values: '1x8 0x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: MusterNoLeader}
      - {eval_time: 2m, alertname: MusterDown}
      - eval_time: 4m
        alertname: MusterDown
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "The muster agent at a does not answer"
              description: "Programs on its host may not resolve names. Check that it runs: systemctl status muster"
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdown"
      - eval_time: 4m
        alertname: MusterNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, datacenter: dc1}
            exp_annotations:
              summary: "dc1: No server leads: nothing can be written"
              description: "Agents continue to answer DNS. Check that most servers run, and reach each other on port 8300."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musternoleader"

  - name: ACLs refuse the token of a service file, and one host gets its token soon
    interval: 1m
    input_series:
      - {series: 'muster_acl_refused_registrations{job="muster", instance="a"}', values: '0 1x8 0'}
      - {series: 'muster_acl_refused_registrations{job="muster", instance="b"}', values: '0 1x2 0x6'}
    alert_rule_test:
      - {eval_time: 3m, alertname: MusterRegistrationRefused}
      - eval_time: 7m
        alertname: MusterRegistrationRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "The servers refuse registrations of the agent at a"
              description: "DNS lacks these instances, or has an outdated version. muster doctor there names them and the reason."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterregistrationrefused"
      - {eval_time: 10m, alertname: MusterRegistrationRefused}

  - name: a reload is refused, and only one host is corrected
    interval: 1m
    input_series:
      - {series: 'muster_config_mistakes{job="muster", instance="a"}', values: '0 2x9'}
      - {series: 'muster_config_mistakes{job="muster", instance="b"}', values: '0 1x2 0x6'}
      - {series: 'muster_config_mistakes{job="muster", instance="c"}', values: '0 1x9'}
      - {series: 'muster_config_wrong_file{job="muster", instance="c", file="/etc/muster.d/acl.json"}', values: '_ 1x9'}
    alert_rule_test:
      - {eval_time: 4m, alertname: MusterConfigWrong}
      - eval_time: 7m
        alertname: MusterConfigWrong
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "The agent at a does not use its config files as they are"
              description: "Its last start or reload found a mistake. Run muster doctor there, correct the file, and reload."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterconfigwrong"
          - exp_labels: {severity: warning, job: muster, instance: c, file: /etc/muster.d/acl.json}
            exp_annotations:
              summary: "The agent at c does not use its config files as they are"
              description: "Its last start or reload found a mistake in /etc/muster.d/acl.json. Run muster doctor there, correct the file, and reload."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterconfigwrong"

  - name: a server is missing
    interval: 15s
    input_series:
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="one", instance="a"}', values: '0x20'}
      - {series: 'muster_raft_peers{job="muster", cluster="one", instance="a"}', values: '1x20'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="three", instance="a"}', values: '1x4 0x16'}
      - {series: 'muster_raft_peers{job="muster", cluster="three", instance="a"}', values: '3x20'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="five", instance="a"}', values: '2x4 1x16'}
      - {series: 'muster_raft_peers{job="muster", cluster="five", instance="a"}', values: '5x20'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="two", instance="a"}', values: '1x4 0x16'}
      - {series: 'muster_raft_peers{job="muster", cluster="two", instance="a"}', values: '3x4 2x16'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="restart", instance="a"}', values: '1x4 0x4 1x12'}
      - {series: 'muster_raft_peers{job="muster", cluster="restart", instance="a"}', values: '3x20'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", cluster="follower", instance="a"}', values: 'NaN NaN NaN'}
      - {series: 'muster_raft_peers{job="muster", cluster="follower", instance="a"}', values: '3x20'}
    alert_rule_test:
      - {eval_time: 3m, alertname: MusterFailureTolerance}
      - eval_time: 4m
        alertname: MusterFailureTolerance
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, cluster: three}
            exp_annotations:
              summary: "A server is missing: 0 more may fail before writes stop"
              description: "muster operator autopilot health shows the servers. Start the missing one, or add another."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterfailuretolerance"
          - exp_labels: {severity: warning, job: muster, cluster: five}
            exp_annotations:
              summary: "A server is missing: 1 more may fail before writes stop"
              description: "muster operator autopilot health shows the servers. Start the missing one, or add another."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterfailuretolerance"
          - exp_labels: {severity: warning, job: muster, cluster: two}
            exp_annotations:
              summary: "A server is missing: 0 more may fail before writes stop"
              description: "muster operator autopilot health shows the servers. Start the missing one, or add another."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterfailuretolerance"

  - name: one of two datacenters in a job has no leader
    interval: 15s
    input_series:
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x40'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc2"}', values: '1x20 0x20'}
      - {series: 'muster_leader_known{job="muster", instance="c", datacenter="dc2"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: MusterNoLeader}
      - eval_time: 7m
        alertname: MusterNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, datacenter: dc2}
            exp_annotations:
              summary: "dc2: No server leads: nothing can be written"
              description: "Agents continue to answer DNS. Check that most servers run, and reach each other on port 8300."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musternoleader"

  - name: a short burst of refusals, and a planned replacement of servers
    interval: 15s
    input_series:
      - {series: 'muster_gossip_refused_total{job="muster", instance="a", pool="lan", reason="key"}', values: '0x4 0+3x2 6x60'}
      - {series: 'muster_raft_leader_changes_total{job="muster", instance="a"}', values: '1x4 2x4 1x4 2x4 1x4 2x4 2x40'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="MusterGossipRefused",alertstate="firing"}', eval_time: 11m15s}
      - {expr: 'ALERTS{alertname="MusterGossipRefused",alertstate="firing"}', eval_time: 11m30s}
      - {expr: 'ALERTS{alertname="MusterLeaderChanges",alertstate="firing"}', eval_time: 8m}

  - name: changes of the leader count exactly, also just after the first scrape
    interval: 1m
    input_series:
      - {series: 'muster_raft_leader_changes_total{job="muster-two", instance="a"}', values: '5 7x20'}
      - {series: 'muster_raft_leader_changes_total{job="muster-three", instance="a"}', values: '5 6 7 8x20'}
      - {series: 'muster_raft_leader_changes_total{job="muster-four", instance="a"}', values: '5 6 7 8 9x20'}
    promql_expr_test:
      - expr: max by (job) (max_over_time(ALERTS{alertname="MusterLeaderChanges"}[20m]))
        eval_time: 20m
        exp_samples: [{labels: '{job="muster-four"}', value: 1}]

  - name: only the servers are scraped, and all die
    interval: 15s
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x8 0x40'}
      - {series: 'muster_raft_is_leader{job="muster", instance="a"}', values: '1x8 stale'}
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x8 stale'}
    promql_expr_test:
      - {expr: 'count by (severity) (ALERTS{alertname="MusterNoLeader",alertstate="firing"})', eval_time: 10m, exp_samples: [{labels: '{severity="critical"}', value: 1}]}

  - name: the only scraped agent is a client, which is up and then down
    interval: 15s
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x20 0x20'}
      - {series: 'muster_raft_is_leader{job="muster", instance="a"}', values: '0x20 stale'}
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x20 stale'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 5m}
      - {expr: 'count by (alertname) (ALERTS)', eval_time: 10m, exp_samples: [{labels: '{alertname="MusterDown"}', value: 1}]}

  - name: one client is cut off from a healthy datacenter
    interval: 15s
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x40'}
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x40'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc1"}', values: '0x40'}
      - {series: 'muster_catalog_behind_seconds{job="muster", instance="b"}', values: '0+15x40'}
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="b", datacenter="dc1"}', values: '0+15x40'}
    promql_expr_test:
      - {expr: 'count by (alertname) (ALERTS)', eval_time: 10m, exp_samples: [{labels: '{alertname="MusterStale"}', value: 1}]}

  - name: the alert for a dead datacenter lasts until its agent is no target any more
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x200'}
      - {series: 'muster_raft_is_leader{job="muster", instance="a"}', values: '1x200'}
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x200'}
      - {series: 'up{job="muster", instance="b"}', values: '1x4 0x180 stale'}
      - {series: 'muster_raft_is_leader{job="muster", instance="b"}', values: '1x4 stale'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc2"}', values: '1x4 stale'}
    promql_expr_test:
      - {expr: 'count by (datacenter) (ALERTS{alertname="MusterNoLeader"})', eval_time: 3h, exp_samples: [{labels: '{datacenter="dc2"}', value: 1}]}
      - {expr: ALERTS, eval_time: 3h10m}

  - name: the checks of a large cluster do not hide those of a small one
    interval: 1m
    input_series:
      - {series: 'muster_checks{job="muster", cluster="large", instance="a", status="passing"}', values: '500x5'}
      - {series: 'muster_checks{job="muster", cluster="small", instance="b", status="critical"}', values: '20x5'}
    promql_expr_test:
      - {expr: 'count by (cluster) (ALERTS{alertname="MusterChecksCritical"})', eval_time: 5m, exp_samples: [{labels: '{cluster="small"}', value: 1}]}

  - name: keys approach their limit, and a cluster of an earlier release has none
    interval: 1m
    input_series:
      - {series: 'muster_data_bytes{job="muster", instance="a", kind="keys"}', values: '70x5 80x10'}
      - {series: 'muster_data_bytes{job="muster", instance="a", kind="services"}', values: '10x15'}
      - {series: 'muster_data_limit_bytes{job="muster", instance="a"}', values: '100x15'}
      - {series: 'muster_data_bytes{job="old", instance="b", kind="services"}', values: '10x15'}
      - {series: 'muster_data_limit_bytes{job="old", instance="b"}', values: '0x15'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="MusterDataLimit"}', eval_time: 5m}
      - {expr: 'count by (job, kind) (ALERTS{alertname="MusterDataLimit", alertstate="firing"})', eval_time: 15m, exp_samples: [{labels: '{job="muster", kind="keys"}', value: 1}]}

  - name: a service approaches its room, and then a host's registration has none
    interval: 1m
    input_series:
      - {series: 'muster_room_fullest_ratio{job="muster", instance="a"}', values: '0.7x5 0.8x10'}
      - {series: 'muster_room_fullest_ratio{job="muster", instance="b"}', values: '0.7x5 0.8x10'}
      - {series: 'muster_acl_refused_registrations{job="muster", instance="b"}', values: '0x15'}
      - {series: 'muster_room_refused_registrations{job="muster", instance="b"}', values: '0x7 1x8'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname=~"MusterServiceRoom|MusterRegistrationRefused"}', eval_time: 5m}
      - expr: 'count by (alertname) (ALERTS{alertname=~"MusterServiceRoom|MusterRegistrationRefused", alertstate="firing"})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="MusterServiceRoom"}', value: 1}
          - {labels: '{alertname="MusterRegistrationRefused"}', value: 1}

  - name: backups fail, and one that failed once was made soon after
    interval: 1m
    input_series:
      - {series: 'muster_backup_failed{job="muster", instance="a"}', values: '0x5 1x25'}
      - {series: 'muster_backup_failed{job="muster", instance="b"}', values: '0x5 1x5 0x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="MusterBackupFails", alertstate="firing"}', eval_time: 15m}
      - expr: count by (instance) (ALERTS{alertname="MusterBackupFails", alertstate="firing"})
        eval_time: 30m
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: one clock stays behind, one jumps for a moment, one is a little ahead, and a client has none
    interval: 1m
    input_series:
      - {series: 'muster_clock_offset_seconds{job="muster", instance="a"}', values: '0x5 -3600x10'}
      - {series: 'muster_clock_offset_seconds{job="muster", instance="b"}', values: '0x8 3600 0x6'}
      - {series: 'muster_clock_offset_seconds{job="muster", instance="c"}', values: '20x15'}
      - {series: 'muster_clock_offset_seconds{job="muster", instance="d"}', values: 'NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN NaN'}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="MusterClockWrong", alertstate="firing"})
        eval_time: 9m
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: one agent lacks CPU, one is paused once, and one is a little late
    interval: 1m
    input_series:
      - {series: 'muster_own_delay_seconds_total{job="muster", instance="a"}', values: '0+30x20'}
      - {series: 'muster_own_delay_seconds_total{job="muster", instance="b"}', values: '0x4 120x15'}
      - {series: 'muster_own_delay_seconds_total{job="muster", instance="c"}', values: '0+3x20'}
    promql_expr_test:
      - expr: count by (instance) (count_over_time(ALERTS{alertname="MusterStarved", alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples: [{labels: '{instance="a"}', value: 1}]

  - name: a primary comes and goes, and services that flapped or were late are removed
    interval: 1m
    input_series:
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="s", datacenter="d"}', values: '0x12'}
      - {series: 'muster_services_unnamed{job="muster", instance="s", datacenter="d"}', values: '0x12'}
      - {series: 'muster_service_status{job="muster", instance="s", datacenter="d", service="db"}', values: '0x12'}
      - {series: 'muster_tag_status{job="muster", instance="s", datacenter="d", service="db", tag="primary"}', values: '0 2 0 2 0 2 0x6'}
      - {series: 'muster_service_status{job="muster", instance="s", datacenter="d", service="flapped"}', values: '2 0 2 0 2 0 stale'}
      - {series: 'muster_service_instances_late{job="muster", instance="s", datacenter="d", service="late"}', values: '1 stale'}
      - {series: 'muster_service_instances_in_dns{job="muster", instance="s", datacenter="d", service="late"}', values: '0 stale'}
      - {series: 'muster_service_instances{job="muster", instance="s", datacenter="d", service="late", status="critical"}', values: '0 stale'}
    promql_expr_test:
      - expr: count by (service, tag) (count_over_time(ALERTS{alertname=~"MusterService(Flapping|Late)", alertstate="firing"}[12m]))
        eval_time: 12m
        exp_samples: [{labels: '{service="db", tag="primary"}', value: 1}]

  - name: leaders come and go, a disk stalls, agents fail, a view grows old
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'muster_raft_leader_changes_total{job="muster", instance="a"}', values: '0x15 0+1x15'}
      - {series: 'muster_raft_disk_stalled{job="muster", instance="a"}', values: '0x15 1x15'}
      - {series: 'muster_raft_disk_full{job="muster", instance="a"}', values: '0x15 1x15'}
      - {series: 'muster_gossip_members{job="muster", instance="a", pool="lan", status="failed"}', values: '0x15 2x15'}
      - {series: 'muster_gossip_members{job="muster", instance="a", pool="wan", status="failed"}', values: '9x30'}
      - {series: 'muster_catalog_behind_seconds{job="muster", instance="a"}', values: '0x15 60x15'}
      - {series: 'muster_guard_brakes{job="muster", instance="a", state="on"}', values: '0x15 1x15'}
      - {series: 'muster_guard_brakes{job="muster", instance="a", state="lifted"}', values: '1x30'}
      - {series: 'muster_gossip_refused_total{job="muster", instance="a", pool="lan", reason="key"}', values: '0x5 0+1x25'}
      - {series: 'muster_gossip_refused_total{job="muster", instance="a", pool="lan", reason="malformed"}', values: '0+1x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing", alertname!="MusterGossipRefused"}', eval_time: 15m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="MusterAgentFailed"}', value: 1}
          - {labels: '{alertname="MusterBrake"}', value: 1}
          - {labels: '{alertname="MusterDiskFull"}', value: 1}
          - {labels: '{alertname="MusterDiskStalled"}', value: 1}
          - {labels: '{alertname="MusterGossipRefused"}', value: 1}
          - {labels: '{alertname="MusterLeaderChanges"}', value: 1}
          - {labels: '{alertname="MusterStale"}', value: 1}

  - name: refused queries for other names fire nothing, and hide no errors
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'muster_dns_queries_total{job="muster", instance="a", rcode="REFUSED", type="A", path="slow"}', values: '0+900x30'}
      - {series: 'muster_dns_queries_total{job="muster", instance="a", rcode="NOERROR", type="A", path="hit"}', values: '0+90x30'}
      - {series: 'muster_dns_queries_total{job="muster", instance="a", rcode="SERVFAIL", type="A", path="slow"}', values: '0x10 0+10x20'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="MusterDNSErrors"}', value: 1}

  - name: many checks fail, questions fail and are slow, failures are slow, a certificate ends
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1x30'}
      - {series: 'muster_checks{job="muster", instance="a", status="passing"}', values: '10x10 4x20'}
      - {series: 'muster_checks{job="muster", instance="a", status="critical"}', values: '0x10 6x20'}
      - {series: 'muster_dns_queries_total{job="muster", instance="a", rcode="NOERROR", type="A", path="hit"}', values: '0+90x30'}
      - {series: 'muster_dns_queries_total{job="muster", instance="a", rcode="SERVFAIL", type="A", path="slow"}', values: '0x10 0+10x20'}
      - {series: 'muster_dns_own_answer_seconds_bucket{job="muster", instance="a", le="0.1"}', values: '0+100x10 1000x20'}
      - {series: 'muster_dns_own_answer_seconds_bucket{job="muster", instance="a", le="1"}', values: '0+100x30'}
      - {series: 'muster_dns_own_answer_seconds_bucket{job="muster", instance="a", le="+Inf"}', values: '0+100x30'}
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="a", datacenter="us"}', values: '0x10 30+60x20'}
      - {series: 'muster_failure_seen_to_answer_seconds_bucket{job="muster", instance="a", le="1"}', values: '0+100x10 1000x20'}
      - {series: 'muster_failure_seen_to_answer_seconds_bucket{job="muster", instance="a", le="10"}', values: '0+100x30'}
      - {series: 'muster_failure_seen_to_answer_seconds_bucket{job="muster", instance="a", le="+Inf"}', values: '0+100x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 10m}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="MusterChecksCritical"}', value: 1}
          - {labels: '{alertname="MusterDNSErrors"}', value: 1}
          - {labels: '{alertname="MusterDNSSlow"}', value: 1}
          - {labels: '{alertname="MusterDatacenterLost"}', value: 1}
          - {labels: '{alertname="MusterFailureSlow"}', value: 1}

  - name: a database turns checks away
    interval: 1m
    input_series:
      - {series: 'muster_agent_info{job="muster", instance="a", node="db1"}', values: '1x10'}
      - {series: 'muster_checks_turned_away{job="muster", instance="a"}', values: '0 2x9'}
      - {series: 'muster_checks_turned_away{job="muster", instance="b"}', values: '0 1x3 0x5'}
    alert_rule_test:
      - {eval_time: 5m45s, alertname: MusterChecksTurnedAway}
      - eval_time: 6m
        alertname: MusterChecksTurnedAway
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "db1: A database turns away 2 of the checks at a"
              description: "The database is full, or refuses the login. muster checks there has its message."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksturnedaway"

  - name: the agent a cannot start processes, and the agent b only for four minutes
    interval: 1m
    input_series:
      - {series: 'muster_agent_info{job="muster", instance="a", node="db1"}', values: '1x10'}
      - {series: 'muster_checks_unprobed{job="muster", instance="a"}', values: '0 2x9'}
      - {series: 'muster_checks_unprobed{job="muster", instance="b"}', values: '0 1x3 0x5'}
    alert_rule_test:
      - {eval_time: 5m45s, alertname: MusterChecksUnprobed}
      - eval_time: 6m
        alertname: MusterChecksUnprobed
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "db1: The agent at a cannot probe 2 of its checks"
              description: "They keep their status, so a dead instance stays in DNS. muster checks there says why."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksunprobed"

  - name: nobody probes two external checks in dc1, and one in dc2 only for four minutes
    interval: 1m
    input_series:
      - {series: 'muster_checks_unobserved{job="muster", instance="a", datacenter="dc1"}', values: '0 2x9'}
      - {series: 'muster_checks_unobserved{job="muster", instance="b", datacenter="dc1"}', values: '0 2x9'}
      - {series: 'muster_checks_unobserved{job="muster", instance="c", datacenter="dc2"}', values: '0 1x3 0x5'}
    alert_rule_test:
      - {eval_time: 5m45s, alertname: MusterChecksUnobserved}
      - eval_time: 6m
        alertname: MusterChecksUnobserved
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, datacenter: dc1}
            exp_annotations:
              summary: "dc1: No agent probes 2 of the checks of external services"
              description: "They keep their status, so a dead instance stays in DNS. muster doctor names them. See external_probes.enabled."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksunobserved"

  - name: the copies of tokens fall behind
    interval: 1m
    input_series:
      - {series: 'muster_acl_replication_lag_seconds{job="muster", instance="a"}', values: '1x10 30+60x10'}
      - {series: 'muster_acl_replication_lag_seconds{job="muster", instance="b"}', values: '0x21'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="MusterTokenCopiesBehind", alertstate="firing"}', eval_time: 11m}
      - expr: count(ALERTS{alertname="MusterTokenCopiesBehind", alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{}', value: 1}

  - name: certificates of two weeks less an hour, and of 30 days
    interval: 1m
    input_series:
      - {series: 'muster_certificate_expiry_timestamp_seconds{job="muster", instance="a", door="https"}', values: '1206000x150'}
      - {series: 'muster_certificate_expiry_timestamp_seconds{job="muster", instance="a", door="server"}', values: '2592000x150'}
    promql_expr_test:
      - expr: count by (door, instance) (ALERTS{alertname="MusterCertificateExpires", alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{door="https", instance="a"}', value: 1}

  - name: a server was recovered alone while the others ran
    interval: 1m
    input_series:
      - {series: 'muster_server_data_differs{job="muster", instance="a"}', values: '0x10'}
      - {series: 'muster_raft_separated_servers{job="muster", instance="a"}', values: '0x4 2x5'}
    alert_rule_test:
      - {eval_time: 4m, alertname: MusterDataDiffers}
      - eval_time: 6m
        alertname: MusterDataDiffers
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, instance: a}
            exp_annotations:
              summary: "The data of the server a differs from that of other servers"
              description: "It may hold acknowledged writes that they lack. Run muster doctor there before you remove any data."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdatadiffers"

  - name: a server's data differs, and two of three clients had followed it
    interval: 1m
    input_series:
      - {series: 'muster_server_data_differs{job="muster", instance="a"}', values: '0x4 1x30'}
      - {series: 'muster_server_data_differs{job="muster", instance="b"}', values: '0x35'}
      - {series: 'muster_view_differences_total{job="muster", instance="c1"}', values: '0x4 1x30'}
      - {series: 'muster_view_differences_total{job="muster", instance="c2"}', values: '0x4 3x30'}
      - {series: 'muster_view_differences_total{job="muster", instance="c3"}', values: '0x35'}
    alert_rule_test:
      - {eval_time: 4m, alertname: MusterDataDiffers}
      - {eval_time: 4m, alertname: MusterCopyDiffered}
      - eval_time: 6m
        alertname: MusterDataDiffers
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, instance: a}
            exp_annotations:
              summary: "The data of the server a differs from that of other servers"
              description: "It may hold acknowledged writes that they lack. Run muster doctor there before you remove any data."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdatadiffers"
      - eval_time: 6m
        alertname: MusterCopyDiffered
        exp_alerts:
          - exp_labels: {severity: warning, job: muster}
            exp_annotations:
              summary: "2 agents found that their copy of the catalog differed from their server's"
              description: "They reload it by themselves. A server may have lost writes: run muster doctor on the servers."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustercopydiffered"
      - {eval_time: 25m, alertname: MusterCopyDiffered}

  - name: nobody copies a Kubernetes cluster of dc1; an agent of dc2 has only lost its servers
    interval: 1m
    input_series:
      - {series: 'muster_kubernetes_age_seconds{job="muster", instance="a"}', values: '0x4 60+60x20'}
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x25'}
      - {series: 'muster_kubernetes_age_seconds{job="muster", instance="b"}', values: '600+60x25'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc2"}', values: '0x25'}
      - {series: 'muster_source_current{job="muster", instance="a", source="kubernetes"}', values: '1x4 0x20'}
      - {series: 'muster_source_current{job="muster", instance="a", source="file"}', values: '1x25'}
    alert_rule_test:
      - {eval_time: 5m, alertname: MusterKubernetesOutdated}
      - eval_time: 9m
        alertname: MusterKubernetesOutdated
        exp_alerts:
          - exp_labels: {severity: critical, job: muster}
            exp_annotations:
              summary: "The instances of a Kubernetes cluster are 5m 0s old"
              description: "DNS may return pods that are gone. muster doctor names the Kubernetes cluster and the reason."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterkubernetesoutdated"
      - {eval_time: 9m, alertname: MusterSourceNotCurrent}
      - eval_time: 16m
        alertname: MusterSourceNotCurrent
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a, source: kubernetes}
            exp_annotations:
              summary: "a is not in sync with its source kubernetes"
              description: "Its copies may be outdated. muster doctor on that agent shows the error."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustersourcenotcurrent"

  - name: two instances claim an exclusive tag, and two others only during a switchover
    interval: 15s
    input_series:
      - {series: 'muster_tag_conflict{job="muster", instance="a"}', values: '0x20'}
      - {series: 'muster_tag_conflict{job="muster", instance="a", service="db", tag="primary", holder="n1/db", rival="n2/db"}', values: '1x20'}
      - {series: 'muster_tag_conflict{job="muster", instance="b", service="db", tag="primary", holder="n1/db", rival="n2/db"}', values: '1x20'}
      - {series: 'muster_tag_conflict{job="muster", instance="a", service="cache", tag="primary", holder="n1/cache", rival="n2/cache"}', values: '_x6 1 1 stale'}
    alert_rule_test:
      - {eval_time: 45s, alertname: MusterTagConflict}
      - eval_time: 3m
        alertname: MusterTagConflict
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, service: db, tag: primary, holder: n1/db, rival: n2/db}
            exp_annotations:
              summary: "n1/db and n2/db both claim the tag primary of db"
              description: "DNS answers with n1/db. Demote or stop the wrong one."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustertagconflict"

  - name: outages that leave a service up, in a job without honor_labels
    interval: 1m
    input_series:
      - {series: 'muster_datacenter_age_seconds{job="muster", instance="a", datacenter="dc1"}', values: '0x40'}
      - {series: 'muster_services_unnamed{job="muster", instance="a", datacenter="dc1"}', values: '0x40'}
      - {series: 'muster_tags_vacant_unnamed{job="muster", instance="a", datacenter="dc1", reason="hidden"}', values: '0x20 1x20'}
      - {series: 'muster_tag_status{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="db", tag="primary"}', values: '0 2x39'}
      - {series: 'muster_tag_status{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="replicas", tag="primary"}', values: '2x40'}
      - {series: 'muster_service_status{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="loop"}', values: '0x25 2 0 2 0 2 0 2 0 2 0'}
      - {series: 'muster_service_instances{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="web", status="critical"}', values: '1x40'}
      - {series: 'muster_service_instances_late{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="web"}', values: '0x40'}
      - {series: 'muster_service_instances_in_dns{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="web"}', values: '0x40'}
      - {series: 'muster_service_instances{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="api", status="critical"}', values: '0x40'}
      - {series: 'muster_service_instances_late{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="api"}', values: '1x40'}
      - {series: 'muster_service_instances_in_dns{job="muster", instance="a", datacenter="dc1", service="muster", exported_service="api"}', values: '0x40'}
    alert_rule_test:
      - eval_time: 3m
        alertname: MusterTagVacant
        exp_alerts:
          - exp_labels: {severity: critical, job: muster, datacenter: dc1, service: db, tag: primary}
            exp_annotations:
              summary: "dc1: No healthy instance of db has the tag primary"
              description: "Start the primary, or promote a replica. If neither is left, see muster services force-primary. muster why db shows the instances."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustertagvacant"
    promql_expr_test:
      - expr: count by (alertname, service) (ALERTS{alertname=~"MusterService.*|MusterTag.*", alertstate="firing"})
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="MusterTagVacant", service="db"}', value: 1}
          - {labels: '{alertname="MusterTagVacant"}', value: 1} # the hidden one
          - {labels: '{alertname="MusterServiceFlapping", service="loop"}', value: 1}
          - {labels: '{alertname="MusterServiceImpaired", service="web"}', value: 1}
          - {labels: '{alertname="MusterServiceLate", service="api"}', value: 1}

  - name: the only target leads three servers, and dies
    interval: 1m
    input_series:
      - {series: 'up{job="muster", instance="a"}', values: '1 1 0x20'}
      - {series: 'muster_agent_info{job="muster", instance="a", node="server1"}', values: '1 1 stale'}
      - {series: 'muster_raft_is_leader{job="muster", instance="a"}', values: '1 1 stale'}
      - {series: 'muster_autopilot_failure_tolerance{job="muster", instance="a"}', values: '1 1 stale'}
    alert_rule_test:
      - {eval_time: 5m, alertname: MusterNoLeader} # it may be rebooting
      - eval_time: 20m
        alertname: MusterDown
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, instance: a}
            exp_annotations:
              summary: "server1: The muster agent at a does not answer"
              description: "Programs on its host may not resolve names. Check that it runs: systemctl status muster"
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdown"
    promql_expr_test:
      - {expr: 'count(ALERTS{alertname="MusterNoLeader", alertstate="firing"})', eval_time: 7m, exp_samples: [{labels: '{}', value: 1}]}

  - name: two agents miss hosts in dc1, one of them on and off; dc2 has a short fault
    interval: 1m
    input_series:
      - {series: 'muster_leader_known{job="muster", instance="a", datacenter="dc1"}', values: '1x15'}
      - {series: 'muster_leader_known{job="muster", instance="b", datacenter="dc1"}', values: '1x15'}
      - {series: 'muster_leader_known{job="muster", instance="c", datacenter="dc1"}', values: '1x15'}
      - {series: 'muster_leader_known{job="muster", instance="d", datacenter="dc2"}', values: '1x15'}
      - {series: 'muster_dns_hosts_out_of_reach{job="muster", instance="a"}', values: '3x8 0x6'}
      - {series: 'muster_dns_hosts_out_of_reach{job="muster", instance="b"}', values: '1 0 1 0 1 0 1 0x8'}
      - {series: 'muster_dns_hosts_out_of_reach{job="muster", instance="c"}', values: '0x15'}
      - {series: 'muster_dns_hosts_out_of_reach{job="muster", instance="d"}', values: '3 3 0x13'}
    alert_rule_test:
      - {eval_time: 4m, alertname: MusterHostsOutOfReach}
      - eval_time: 6m
        alertname: MusterHostsOutOfReach
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, datacenter: dc1}
            exp_annotations:
              summary: "dc1: 2 agents cannot reach hosts that are alive"
              description: "The network is broken between some hosts. muster doctor on such an agent names them."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterhostsoutofreach"
      - {eval_time: 12m, alertname: MusterHostsOutOfReach}
