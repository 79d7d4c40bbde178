# Alerting rules for Rollcall. Each expression compares a value with a threshold.
groups:
  - name: rollcall
    rules:
      - alert: RollcallNodeDown
        expr: 'up{job="rollcall"} < 1'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: "Restart it with its data directory. Another node failure may stop all writes."
      - alert: RollcallNoLeader
        expr: max(rollcall_leader_known) < 1
        for: 10s
        labels: { severity: critical }
        annotations:
          summary: "The cluster has no leader: writes are rejected"
          description: "A majority of the nodes is down, or the nodes cannot reach each other."
      - alert: RollcallMemberUnreachable
        expr: max by (peer) (rollcall_peer_active) < 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The leader cannot reach {{ $labels.peer }}"
          description: "Restart, replace or remove it. `rollcall status` shows the remaining failure tolerance."
      - alert: RollcallNoFailureTolerance
        # Clusters of one or two members never tolerate a failure, so they are excluded.
        expr: max(rollcall_failure_tolerance and rollcall_leader == 1 and rollcall_members > 2) < 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Writes stop if one more voter fails"
          description: "`rollcall status` names the unreachable members."
      - alert: RollcallCertificateExpires
        expr: rollcall_tls_certificates_expiring > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} or of its CA expires soon"
          description: "`rollcall status` shows which certificate expires and when. At expiry the node loses its peers and clients."
      - alert: RollcallClockOffset
        expr: abs(rollcall_clock_offset_seconds) > 5
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the majority's by {{ $value | humanizeDuration }}"
          description: "Synchronize it with NTP. The node may reject valid tokens and certificates, or accept expired ones."
      - alert: RollcallLeaderChanges
        expr: max(increase(rollcall_leader_changes_total[1h])) > 3
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "The leader has changed {{ $value | humanize }} times within an hour"
          description: "Check for a slow disk, CPU starvation or network problems."
      - alert: RollcallProblems
        expr: rollcall_problems > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} reports problems"
          description: "`rollcall status` lists them."
      - alert: RollcallWritesFail
        expr: 'sum by (outcome) (rate(rollcall_writes_total{outcome=~"no_quorum|outcome_unknown|resource_exhausted"}[5m])) > 0'
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Writes fail with {{ $labels.outcome }}"
          description: "`rollcall status` shows the cause."
      - alert: RollcallSlowCommits
        expr: histogram_quantile(0.99, sum by (le) (rate(rollcall_commit_duration_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "p99 commit latency is {{ $value | humanizeDuration }}"
          description: "Check the disk latency of each node and the network latency between nodes."
      - alert: RollcallSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(rollcall_log_write_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "p99 write latency of the Raft log is {{ $value | humanizeDuration }}."
      - alert: RollcallDiskFills
        expr: rollcall_disk_free_bytes < 1e9
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          description: "Registrations stop when a majority of the nodes runs out of disk space."
      - alert: RollcallMemberBehind
        expr: max by (peer) (rollcall_peer_lag_entries) > 10000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} is {{ $value | humanize }} log entries behind the leader"
          description: "Until it has caught up, it does not count toward the quorum for new writes."
      - alert: RollcallExpiryBrake
        expr: max(rollcall_held_instances) > 0
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "Many instances missed heartbeats at once"
          description: "`rollcall status` names their services. Look for a common cause."
      - alert: RollcallTokenEnds
        expr: max(rollcall_grants_ending) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A token or another grant expires soon"
          description: "`rollcall status` names it. After it expires, requests that use it are rejected."
      - alert: RollcallWatchesBehind
        expr: rollcall_watch_lag_revisions > 10000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A watch on {{ $labels.instance }} is lagging"
          description: "Its client reads too slowly, and is acting on stale data."
      - alert: RollcallChecksBehind
        expr: rollcall_checks_overdue > 100
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is falling behind on health checks"
          description: "Give it more CPU, or increase the check intervals."
      - alert: RollcallMirrorStale
        expr: 'max by (mirror) (rollcall_mirror_state{state="stale"}) > 0'
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The mirror {{ $labels.mirror }} is stale: its records expire"
          description: "`rollcall status` shows the error. Check the network, the source's quorum and the mirror's credentials."
      - alert: RollcallMirrorStopped
        # The metrics of a mirror are absent while no process is active. The query is the number of
        # seconds since the last sample, for the mirrors that were seen within the last day.
        expr: "time() - max by (mirror) (max_over_time(timestamp(rollcall_mirror_records)[1d:10s])) > 60"
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The mirror {{ $labels.mirror }} has not run for {{ $value | humanizeDuration }}"
          description: "Restart it. If it was retired, silence this alert: it ends after one day."
      - alert: RollcallFailoverActive
        expr: max by (namespace, service) (rollcall_failover_active) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.service }} has failed over to another service"
          description: "Too few of its own instances are healthy. `rollcall explain --service {{ $labels.service }} --namespace {{ $labels.namespace }}` shows why."
      - alert: RollcallDefinitionIncomplete
        expr: max(rollcall_definitions_incomplete) > 0
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "A service definition has reached a limit: some instances were not copied or reweighted"
          description: "`rollcall status` names it. Narrow it or raise max_definition_members."
      - alert: RollcallServiceUnavailable
        # Every node reports every service, so `max` yields one alert for each service.
        expr: 'max by (namespace, service) (rollcall_service_instances{status="healthy"}) < 1'
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.service }} has no healthy instance"
          description: "`rollcall explain --service {{ $labels.service }} --namespace {{ $labels.namespace }}` shows why. If the service was retired, delete any definition of it and silence this alert: it ends after one day."
      - alert: RollcallLastResort
        expr: max by (namespace, service) (rollcall_last_resort_instances) > 0
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.service }} uses failed instances as a last resort"
          description: "Its callers lose them when the time limit ends. `rollcall explain --service {{ $labels.service }} --namespace {{ $labels.namespace }}` shows the cause and the remaining time."
      - alert: RollcallServiceDegraded
        # No waiting period, because the records of stopped instances are removed after one more TTL.
        expr: max by (namespace, service) (rollcall_degraded_service_failed_instances) > 0
        for: 0m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.service }} has lost most of its instances"
          description: "The remaining ones get all traffic. `rollcall explain --service {{ $labels.service }} --namespace {{ $labels.namespace }}` shows the cause."
      - alert: RollcallCrashLoop
        # No waiting period, because a service is reported only from its third failure on.
        expr: max by (namespace, service) (rollcall_crash_loop_failures) > 0
        for: 0m
        labels: { severity: critical }
        annotations:
          summary: "The active instance of {{ $labels.namespace }}/{{ $labels.service }} has failed {{ $value | humanize }} times within 10 minutes"
          description: "Read the program's log, and fix it or roll it back. `rollcall active {{ $labels.service }} --namespace {{ $labels.namespace }}` shows the last cause."
      - alert: RollcallElectionOutsider
        expr: max by (namespace, service) (rollcall_election_outsiders) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.service }} runs beside its active instance, outside the election"
          description: "Stop the other instance, or start it with `rollcall run --single`. `rollcall active {{ $labels.service }} --namespace {{ $labels.namespace }}` names it."
      - alert: RollcallSplitSuspended
        expr: max(rollcall_suspended_splits) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A restored split would exclude every healthy instance, and is suspended"
          description: "`rollcall status` names the service. Remove the split, or confirm it."
      - alert: RollcallServicesOmitted
        expr: max(rollcall_services_omitted) > 0
        for: 15m
        labels: { severity: info }
        annotations:
          summary: "The metrics omit {{ $value | humanize }} services"
          description: "Services without a healthy instance are reported first. Raise --limit-metrics-services on all nodes to report more."
      - alert: RollcallBackupFails
        expr: rollcall_backup_failing > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The scheduled backups of {{ $labels.instance }} fail"
          description: "`rollcall status` shows the error. Earlier backups are kept."
      - alert: RollcallBackupTooOld
        # The age in intervals. One node with a recent backup is enough.
        expr: min(rollcall_backup_age_seconds / rollcall_backup_interval_seconds) > 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "No node has completed a backup for {{ $value | humanize }} intervals"
          description: "`rollcall status` shows the error of each node."
