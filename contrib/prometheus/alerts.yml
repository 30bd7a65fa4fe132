# Alert rules for muster. They hold for any choice of scraped agents, in jobs whose names begin with "muster".
# The alerts about services need a server among them.
# If a job scrapes several clusters, give the targets of each a label "cluster".
#
# Each alert links to its section of the runbook, which every agent shows. Name an agent that those on call can reach:
#   sed -i '/runbook_url/s|http://[^/]*|http://muster.example.com:8500|' alerts.yml
groups:
  - name: muster-services
    rules:
      # The servers whose catalog is about as fresh as that of any other in their datacenter. One that is cut off does
      # not count, and neither a change of leader nor a lost quorum interrupts an alert.
      - record: muster:current_server
        expr: >-
          (muster_datacenter_age_seconds and on (job, cluster, instance, datacenter) muster_services_unnamed)
          <= on (job, cluster, datacenter) group_left () 10 + min by (job, cluster, datacenter)
          (muster_datacenter_age_seconds and on (job, cluster, instance, datacenter) muster_services_unnamed)

      # One series for each service: 0 up, 1 degraded, 2 down.
      # If the targets have a label "service" and the job lacks honor_labels, Prometheus moves the name of the service to
      # "exported_service". Without label_replace, all services would then merge into one.
      - record: muster:service_status
        expr: >-
          max by (job, cluster, datacenter, service) (
          label_replace(muster_service_status, "service", "$1", "exported_service", "(.+)")
          and on (job, cluster, instance) muster:current_server)

      - record: muster:services_unnamed
        expr: >-
          max by (job, cluster, datacenter, reason, status)
          (muster_services_unnamed and on (job, cluster, instance) muster:current_server)

      - record: muster:service_down
        expr: muster:service_status == bool 2

      - record: muster:service_late
        expr: >-
          max by (job, cluster, datacenter, service) (
          label_replace(muster_service_instances_late > bool 0, "service", "$1", "exported_service", "(.+)")
          and on (job, cluster, instance) muster:current_server)

      # 1 if an instance is critical, slow, flaky, or out of DNS for any other reason than maintenance.
      - record: muster:service_impaired
        expr: >-
          max by (job, cluster, datacenter, service) (label_replace(
          sum without (status) (muster_service_instances{status="critical"}) + muster_service_instances_late
          + sum without (status) (muster_service_instances{status!="maintenance"}) - muster_service_instances_in_dns
          > bool 0, "service", "$1", "exported_service", "(.+)")
          and on (job, cluster, instance) muster:current_server)

      # One series for each exclusive tag: 0 held, 1 in maintenance, 2 vacant.
      - record: muster:tag_status
        expr: >-
          max by (job, cluster, datacenter, service, tag) (
          label_replace(muster_tag_status, "service", "$1", "exported_service", "(.+)")
          and on (job, cluster, instance) muster:current_server)

      # The same for the tags that have had a holder. A datacenter with only replicas never has one, and that is no outage.
      - record: muster:used_tag_status
        expr: muster:tag_status == 0 or (muster:tag_status and last_over_time(muster:used_tag_status[6h]))

      - record: muster:tag_vacant
        expr: muster:tag_status == bool 2

      - alert: MusterServiceDown
        expr: muster:service_status == 2 or muster:services_unnamed{status="down"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.datacenter }}: {{ with $labels.service }}{{ . }} has{{ else }}{{ $value }} unnamed services have{{ end }}
            no healthy instance
          description: >-
            {{ with $labels.service }}muster why {{ . }}{{ else }}muster checks -all{{ end }} shows the checks that fail.
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicedown"

      - alert: MusterServiceDegraded
        # A service that alternates between degraded and down fires this one.
        expr: >-
          (muster:service_status > 0
          unless on (job, cluster, datacenter, service) ALERTS{alertname="MusterServiceDown", alertstate="firing"})
          or muster:services_unnamed{status="degraded"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.datacenter }}: More than half of the instances of
            {{ with $labels.service }}{{ . }}{{ else }}{{ $value }} unnamed services{{ end }} fail
          description: >-
            {{ with $labels.service }}muster why {{ . }}{{ else }}muster checks -all{{ end }} shows the checks that fail.
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicedegraded"

      - alert: MusterTagVacant
        expr: >-
          (muster:used_tag_status == 2 unless on (job, cluster, datacenter, service)
          ALERTS{alertname="MusterServiceDown", alertstate="firing"})
          or max by (job, cluster, datacenter, reason)
          (muster_tags_vacant_unnamed and on (job, cluster, instance) muster:current_server) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.datacenter }}: No healthy instance {{ with $labels.tag }}of {{ $labels.service }} has the tag
            {{ . }}{{ else }}has {{ $value }} unnamed exclusive tags{{ end }}
          description: >-
            Start the primary, or promote a replica. If neither is left, see muster services force-primary.
            {{ with $labels.tag }}muster why {{ $labels.service }}{{ else }}muster top{{ end }} shows the instances.
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustertagvacant"

      - alert: MusterServiceFlapping
        # In a crash loop, each good sample restarts the wait of MusterServiceDown. Five changes are three outages.
        expr: >-
          (changes(muster:service_down[15m]) >= 5
          or on (job, cluster, datacenter, service) changes(muster:tag_vacant[15m]) >= 5)
          and on (job, cluster, datacenter, service) muster:service_status
          unless on (job, cluster, datacenter, service) ALERTS{alertname="MusterServiceDegraded", alertstate="firing"}
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.datacenter }}: {{ $labels.service }} keeps losing
            {{ with $labels.tag }}the holder of the tag {{ . }}{{ else }}all of its healthy instances{{ end }}
          description: "muster history {{ $labels.service }} shows each failure."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterserviceflapping"

      - alert: MusterServiceLate
        # An instance that fails some of its probes is flaky and critical in turn. The last term drops a removed service.
        expr: >-
          avg_over_time(muster:service_impaired[5m]) > 0.5 and avg_over_time(muster:service_late[5m]) > 0.2
          and muster:service_late
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.datacenter }}: Instances of {{ $labels.service }} are slow or flaky"
          description: "DNS leaves them out while enough others do better. muster why {{ $labels.service }} names them."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterservicelate"

      - alert: MusterServiceImpaired
        # The average also finds one instance in a crash loop. The services of the agents themselves have other alerts.
        expr: >-
          avg_over_time(muster:service_impaired{service!~"consul|muster"}[5m]) > 0.25
          unless on (job, cluster, datacenter, service)
          ALERTS{alertname=~"MusterService(Down|Degraded|Flapping|Late)|MusterTagVacant", alertstate="firing"}
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.datacenter }}: Some instances of {{ $labels.service }} have failed for half an hour"
          description: "muster why {{ $labels.service }} names them."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterserviceimpaired"

      - alert: MusterMaintenanceForgotten
        # The range keeps the day from starting again when the only server restarts.
        expr: max by (job, cluster, datacenter, kind, name) (last_over_time(muster_maintenance_without_end[5m])) > 0
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.datacenter }}: Maintenance without an end has lasted over a day:
            {{ $labels.kind }} {{ or $labels.name "(unnamed)" }}
          description: "muster maint -all lists it. End it with -disable, or give it an end with -enable -for DURATION."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustermaintenanceforgotten"

  - name: muster
    rules:
      # 1 for the leader and 0 for other agents, with the label datacenter. An agent that is down keeps its last value.
      - record: muster:was_leader
        expr: >-
          muster_raft_is_leader + on (job, cluster, instance) group_left (datacenter) 0 * muster_leader_known
          or on (job, cluster, instance) muster_raft_is_leader
          or on (job, cluster, instance) (muster:was_leader and on (job, cluster, instance) up == 0)

      # The name of each agent's host, also while the agent is down. Summaries look it up.
      - record: muster:host
        expr: muster_agent_info or on (job, cluster, instance) (muster:host and on (job, cluster, instance) up == 0)

      - alert: MusterDown
        expr: up{job=~"muster.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The muster agent at {{ $labels.instance }} does not answer
          description: "Programs on its host may not resolve names. Check that it runs: systemctl status muster"
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdown"

      - alert: MusterStarved
        # One pause of a virtual machine leaves the range before the wait is over.
        expr: rate(muster_own_delay_seconds_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The muster agent at {{ $labels.instance }} waits for CPU {{ $value | humanizePercentage }} of the time
          description: "It answers late, and finds failures late. Raise its CPU quota or weight, or move load off the host."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterstarved"

      - alert: MusterNoTargets
        # Prometheus finds its targets through an agent. If it starts while none answers, no other rule has data.
        expr: absent(up{job=~"muster.*"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no muster agent to scrape"
          description: "All agents may be down. Check the one that Prometheus asks for targets: systemctl status muster"
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musternotargets"

      - alert: MusterNoLeader
        # No scraped agent knows a leader. Or none answers, and the leader was among them or was already missing.
        # If the leader is the only target, other servers have probably taken over. It then gets the time of a reboot.
        expr: >-
          max by (job, cluster, datacenter) (muster_leader_known) == 0
          or (max by (job, cluster, datacenter) (
            muster:was_leader == 1 unless on (job, cluster, instance) (
              last_over_time(muster_autopilot_failure_tolerance[4m]) > 0
              and on (job, cluster) count by (job, cluster) (muster:was_leader) == 1)
            or muster:was_leader and on (job, cluster, datacenter) ALERTS{alertname="MusterNoLeader"})
          unless on (job, cluster, datacenter) (muster:was_leader and on (job, cluster, instance) up == 1))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ with $labels.datacenter }}{{ . }}: {{ end }}No server leads: nothing can be written"
          description: "Agents continue to answer DNS. Check that most servers run, and reach each other on port 8300."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musternoleader"

      - alert: MusterFailureTolerance
        # Fewer servers may fail than the number of voters allows, or none may. A single server is taken as intended.
        expr: >-
          min by (job, cluster, datacenter) (muster_autopilot_failure_tolerance < floor((muster_raft_peers - 1) / 2)
          or (muster_autopilot_failure_tolerance == 0 unless muster_raft_peers == 1))
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "A server is missing: {{ $value }} more may fail before writes stop"
          description: "muster operator autopilot health shows the servers. Start the missing one, or add another."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterfailuretolerance"

      - alert: MusterLeaderChanges
        # Servers that restarted do not count: a planned replacement changes the leader, too.
        # increase() would extrapolate, and count too many changes.
        expr: >-
          max by (job, cluster, datacenter) (
            max_over_time(muster_raft_leader_changes_total[15m]) - min_over_time(muster_raft_leader_changes_total[15m])
            and resets(muster_raft_leader_changes_total[15m]) == 0) > 3
        labels: {severity: warning}
        annotations:
          summary: "The leader changed {{ $value | humanize }} times within 15 minutes"
          description: "Check the network between the servers, and their disks."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterleaderchanges"

      - alert: MusterDiskStalled
        expr: muster_raft_disk_stalled == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The disk of {{ $labels.instance }} does not answer: the server has left the cluster
          description: "Check the disk of its data directory. The server rejoins by itself when the disk answers."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdiskstalled"

      - alert: MusterDiskFull
        expr: muster_raft_disk_full == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The disk of {{ $labels.instance }} is full: it has left the cluster
          description: "Make room on the disk of its data directory. The server then rejoins by itself."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdiskfull"

      - alert: MusterDataDiffers
        # A server that was recovered without the others compares its data with none of them. Only the second metric shows that.
        expr: muster_server_data_differs == 1 or muster_raft_separated_servers > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The data of the server {{ $labels.instance }} differs from that of other servers
          description: "It may hold acknowledged writes that they lack. Run muster doctor there before you remove any data."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdatadiffers"

      - alert: MusterCopyDiffered
        expr: sum by (job, cluster, datacenter) (increase(muster_view_differences_total[15m]) > bool 0) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} agents found that their copy of the catalog differed from their server's"
          description: "They reload it by themselves. A server may have lost writes: run muster doctor on the servers."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustercopydiffered"

      - alert: MusterDataLimit
        expr: max by (job, cluster, datacenter, kind) (muster_data_bytes / ignoring (kind) group_left () (muster_data_limit_bytes > 0)) >= 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.kind }} take {{ $value | humanizePercentage }} of what the cluster may store"
          description: "At the limit, writes that add data are refused. Delete some, or give the servers more memory."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdatalimit"

      - alert: MusterServiceRoom
        expr: max by (job, cluster, datacenter) (muster_room_fullest_ratio) >= 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A service takes {{ $value | humanizePercentage }} of its room"
          description: "At the limit, its new instances and checks are refused. muster doctor names the service."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterserviceroom"

      - alert: MusterClockWrong
        expr: abs(muster_clock_offset_seconds) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The clock of {{ $labels.instance }} differs from those of the servers by {{ $value | humanizeDuration }}
          description: "From five minutes on, it issues no certificates. Without a majority that agrees, no hold or record expires."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterclockwrong"

      - alert: MusterBackupFails
        expr: muster_backup_failed == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $labels.instance }} cannot write backups of the cluster
          description: "The log line 'periodic snapshot failed' says why. The server tries again every five minutes."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterbackupfails"

      - alert: MusterAgentFailed
        expr: max by (job, cluster, datacenter) (muster_gossip_members{pool="lan", status="failed"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} agents have failed"
          description: "muster members lists them. Remove one that is gone for good: muster host revoke NODE, or without enrolment, muster force-leave NODE"
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musteragentfailed"

      - alert: MusterHostsOutOfReach
        # muster_leader_known supplies the datacenter. The range covers the gaps in which a lossy link looks clean.
        # Without a leader, dead hosts stay in the catalog and look the same.
        expr: >-
          count by (job, cluster, datacenter)
          (muster_leader_known and on (job, cluster, instance) max_over_time(muster_dns_hosts_out_of_reach[2m]) > 0)
          unless on (job, cluster, datacenter) ALERTS{alertname="MusterNoLeader"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.datacenter }}: {{ $value }} agents cannot reach hosts that are alive"
          description: "The network is broken between some hosts. muster doctor on such an agent names them."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterhostsoutofreach"

      - alert: MusterStale
        # Without a leader every agent is stale, and MusterNoLeader says that once.
        expr: >-
          muster_catalog_behind_seconds > 30 unless on (job, cluster, instance)
          (muster_leader_known and on (job, cluster, datacenter) ALERTS{alertname="MusterNoLeader"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $labels.instance }} answers from a catalog that is {{ $value | humanizeDuration }} old
          description: "It reaches no server on port 8300, or the servers refuse its token. muster doctor there says which."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterstale"

      - alert: MusterChecksCritical
        expr: sum by (job, cluster, datacenter) (muster_checks{status="critical"}) / sum by (job, cluster, datacenter) (muster_checks) > 0.5 and sum by (job, cluster, datacenter) (muster_checks) >= 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the checks of the scraped agents are critical"
          description: "Check what they share, such as the network or a database. muster checks -all lists them."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustercheckscritical"

      - alert: MusterChecksTurnedAway
        expr: muster_checks_turned_away > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            A database turns away {{ $value }} of the checks at {{ $labels.instance }}
          description: "The database is full, or refuses the login. muster checks there has its message."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksturnedaway"

      - alert: MusterChecksUnprobed
        expr: muster_checks_unprobed > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The agent at {{ $labels.instance }} cannot probe {{ $value }} of its checks
          description: "They keep their status, so a dead instance stays in DNS. muster checks there says why."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksunprobed"

      - alert: MusterChecksUnobserved
        expr: max by (job, cluster, datacenter) (muster_checks_unobserved) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.datacenter }}: No agent probes {{ $value }} of the checks of external services"
          description: "They keep their status, so a dead instance stays in DNS. muster doctor names them. See external_probes.enabled."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterchecksunobserved"

      - alert: MusterBrake
        expr: max by (job, cluster, datacenter) (muster_guard_brakes{state="on"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "Failing instances are kept in answers: too many failed together"
          description: "muster operator brake list shows the services."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterbrake"

      - alert: MusterTagConflict
        # See muster:service_status for the reason of label_replace.
        expr: >-
          max by (job, cluster, datacenter, service, tag, holder, rival)
          (label_replace(muster_tag_conflict, "service", "$1", "exported_service", "(.+)")) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.holder }} and {{ $labels.rival }} both claim the tag {{ $labels.tag }} of {{ $labels.service }}"
          description: "DNS answers with {{ $labels.holder }}. Demote or stop the wrong one."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustertagconflict"

      - alert: MusterDNSErrors
        # Refused queries do not count. systemd-resolved sends so many for other names that they would hide the errors.
        expr: >-
          sum by (job, cluster, instance) (rate(muster_dns_queries_total{rcode="SERVFAIL"}[5m]))
          / sum by (job, cluster, instance) (rate(muster_dns_queries_total{rcode!="REFUSED"}[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $labels.instance }} answers {{ $value | humanizePercentage }} of DNS queries with SERVFAIL
          description: "muster why NAME shows the reason: the catalog is too old, or recursors do not answer."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdnserrors"

      - alert: MusterDNSSlow
        expr: histogram_quantile(0.99, sum by (job, cluster, instance, le) (rate(muster_dns_own_answer_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            1 % of the DNS answers of {{ $labels.instance }} take over {{ $value | humanizeDuration }}
          description: "Waiting for recursors does not count. Check the CPU load of the machine."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdnsslow"

      - alert: MusterRecursorsFail
        # One dead recursor beside a sound one stays below this share.
        expr: >-
          sum by (job, cluster, instance) (rate(muster_recursor_tries_total{result=~"timeout|refused|loop|other"}[5m]))
          / sum by (job, cluster, instance) (rate(muster_recursor_tries_total{result!~"lost|mismatch"}[5m])) > 0.75
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $value | humanizePercentage }} of the queries of {{ $labels.instance }} to its recursors fail
          description: "Names outside muster's zones fail, or get expired answers. muster doctor there asks each recursor."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterrecursorsfail"

      - alert: MusterFailureSlow
        expr: histogram_quantile(0.99, sum by (job, cluster, datacenter, le) (rate(muster_failure_seen_to_answer_seconds_bucket[15m]))) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Failing instances stay in DNS for {{ $value | humanizeDuration }}"
          description: "The servers commit slowly: see muster_raft_commit_seconds."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterfailureslow"

      - alert: MusterCertificateExpires
        expr: muster_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The certificate of {{ $labels.door }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}
          description: "Replace the files, then run muster reload. No restart is needed."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustercertificateexpires"

      - alert: MusterConfigWrong
        # Agents up to 0.2.0 do not name the file.
        expr: muster_config_wrong_file > 0 or ignoring (file) muster_config_mistakes > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The agent at {{ $labels.instance }} does not use its config files as they are
          description: "Its last start or reload found a mistake{{ with $labels.file }} in {{ . }}{{ end }}. Run muster doctor there, correct the file, and reload."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterconfigwrong"

      - alert: MusterRegistrationRefused
        expr: muster_acl_refused_registrations > 0 or muster_room_refused_registrations > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            The servers refuse registrations of the agent at {{ $labels.instance }}
          description: "DNS lacks these instances, or has an outdated version. muster doctor there names them and the reason."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterregistrationrefused"

      - alert: MusterGossipRefused
        # The range is much shorter than "for", so that one burst is not enough.
        expr: sum by (job, cluster, instance, reason) (increase(muster_gossip_refused_total{reason=~"key|name"}[4m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $labels.instance }} keeps refusing another agent: {{ $labels.reason }}
          description: "key: the other agent has a different gossip key. name: two agents have the same name, or a copied data directory."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustergossiprefused"

      - alert: MusterKubernetesOutdated
        # An agent without servers sees no renewal of the lease, so only agents with a leader count.
        expr: max by (job, cluster) (muster_kubernetes_age_seconds and on (job, cluster, instance) muster_leader_known == 1) > 60
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The instances of a Kubernetes cluster are {{ $value | humanizeDuration }} old"
          description: "DNS may return pods that are gone. muster doctor names the Kubernetes cluster and the reason."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterkubernetesoutdated"

      - alert: MusterSourceNotCurrent
        expr: muster_source_current == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ range printf "muster:host{job=%q,cluster=%q,instance=%q}" $labels.job $labels.cluster $labels.instance
            | query }}{{ .Labels.node }}: {{ end -}}
            {{ $labels.instance }} is not in sync with its source {{ $labels.source }}
          description: "Its copies may be outdated. muster doctor on that agent shows the error."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustersourcenotcurrent"

      - alert: MusterTokenCopiesBehind
        expr: max by (job, cluster) (muster_acl_replication_lag_seconds) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The copies of the primary datacenter's tokens are {{ $value | humanizeDuration }} old"
          description: "They keep working, but revocations do not arrive. muster acl replication says why."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#mustertokencopiesbehind"

      - alert: MusterDatacenterLost
        # "unless" leaves out the agent's own datacenter, which MusterStale covers.
        expr: max by (job, cluster, datacenter) (muster_datacenter_age_seconds unless muster_leader_known) > 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Datacenter {{ $labels.datacenter }} is unreachable: answers for it are {{ $value | humanizeDuration }} old"
          description: "Check its servers, and ports 8300 and 8302 between the datacenters."
          runbook_url: "http://127.0.0.1:8500/ui/docs/fix/runbook.md#musterdatacenterlost"
