# The cases of alerts_test.yml that last days. At its interval they would take minutes.
rule_files: [alerts.yml]
evaluation_interval: 4m
tests:
  - name: a hold is forgotten while the only server restarts, and a node's maintenance ends in time
    interval: 2m
    input_series:
      - {series: 'muster_maintenance_without_end{job="muster", instance="a", datacenter="dc1", kind="hold", name="zone=a"}', values: '1x300 stale 1x450'}
      - {series: 'muster_maintenance_without_end{job="muster", instance="a", datacenter="dc1", kind="node", name="n1"}', values: '1x600 stale'}
      - {series: 'muster_maintenance_without_end{job="muster", instance="a", datacenter="dc1", kind="node"}', values: '0x750'}
    alert_rule_test:
      - {eval_time: 23h, alertname: MusterMaintenanceForgotten}
      - eval_time: 24h5m
        alertname: MusterMaintenanceForgotten
        exp_alerts:
          - exp_labels: {severity: warning, job: muster, datacenter: dc1, kind: hold, name: zone=a}
            exp_annotations:
              summary: "dc1: Maintenance without an end has lasted over a day: hold zone=a"
              description: "muster maint -all lists it. End it with -disable, or give it an end with -enable -for DURATION."
              runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustermaintenanceforgotten"
