# For `promtool test rules`. Each test lists all firing alerts at two times: none at the first, and
# the expected ones at the second.
rule_files: [../../../../cluster/prometheus/rules.yml]
evaluation_interval: 30s
tests:
  - name: mirrors and definitions
    interval: 30s
    input_series:
      - { series: 'rollcall_mirror_state{mirror="west",state="stale"}', values: 0x4 1x6 }
      - { series: 'rollcall_mirror_state{mirror="south",state="synced"}', values: 1x10 }
      - { series: 'rollcall_mirror_records{mirror="west"}', values: 0x10 }
      - { series: 'rollcall_mirror_records{mirror="north"}', values: 5x4 stale }
      - { series: 'rollcall_failover_active{namespace="shop",service="cart"}', values: 0x4 1x6 }
      - { series: rollcall_definitions_incomplete, values: 0x4 1x6 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 2m, exp_samples: [] }
      - expr: 'count by (alertname, mirror, service) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallMirrorStale",mirror="west"}', value: 1 }
          - { labels: '{alertname="RollcallMirrorStopped",mirror="north"}', value: 1 }
          - { labels: '{alertname="RollcallFailoverActive",service="cart"}', value: 1 }
          - { labels: '{alertname="RollcallDefinitionIncomplete"}', value: 1 }
  - name: a node is down, but not a scraped service
    interval: 30s
    input_series:
      - { series: 'up{job="rollcall",instance="a"}', values: 1x4 0x6 }
      - { series: 'up{job="rollcall",instance="b"}', values: 1 0 1x9 }
      - { series: 'up{job="services",instance="b"}', values: 0x11 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallNodeDown",job="rollcall",instance="a"}', value: 1 }
  - name: a clock differs from the majority's
    interval: 30s
    input_series:
      - { series: 'rollcall_clock_offset_seconds{instance="a"}', values: 0x4 -7200x6 }
      - { series: 'rollcall_clock_offset_seconds{instance="b"}', values: 0 60 1x9 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallClockOffset",instance="a"}', value: 1 }
  - name: no node knows a leader
    interval: 30s
    input_series:
      - { series: 'rollcall_leader_known{instance="a"}', values: 0x11 }
      - { series: 'rollcall_leader_known{instance="b"}', values: 1x4 0x6 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallNoLeader"}', value: 1 }
  - name: the leader does not reach a member, which lags
    interval: 30s
    input_series:
      - { series: 'rollcall_peer_active{instance="a",peer="n2"}', values: 1x4 0x6 }
      - { series: 'rollcall_peer_active{instance="a",peer="n3"}', values: 1x11 }
      - { series: 'rollcall_peer_lag_entries{instance="a",peer="n2"}', values: 10000x4 10001x6 }
      - { series: 'rollcall_peer_lag_entries{instance="a",peer="n3"}', values: 5x11 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallMemberUnreachable",peer="n2"}', value: 1 }
          - { labels: '{alertname="RollcallMemberBehind",peer="n2"}', value: 1 }
  - name: the failure tolerance of the leader counts, not the 0 of a follower
    interval: 30s
    input_series:
      - { series: 'rollcall_failure_tolerance{instance="a"}', values: 1x4 0x6 }
      - { series: 'rollcall_leader{instance="a"}', values: 1x11 }
      - { series: 'rollcall_members{instance="a"}', values: 3x11 }
      - { series: 'rollcall_failure_tolerance{instance="b"}', values: 0x11 }
      - { series: 'rollcall_leader{instance="b"}', values: 0x11 }
      - { series: 'rollcall_members{instance="b"}', values: 3x11 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallNoFailureTolerance"}', value: 1 }
  - name: a cluster of two members has no failure tolerance alert
    interval: 30s
    input_series:
      - { series: 'rollcall_failure_tolerance{instance="a"}', values: 0x11 }
      - { series: 'rollcall_leader{instance="a"}', values: 1x11 }
      - { series: 'rollcall_members{instance="a"}', values: 2x4 3x6 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 3m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallNoFailureTolerance"}', value: 1 }
  - name: conditions of one node that last five minutes
    interval: 30s
    input_series:
      - { series: 'rollcall_tls_certificates_expiring{instance="a"}', values: 0x10 1x20 }
      - { series: 'rollcall_problems{instance="a"}', values: 0x10 2x20 }
      - { series: 'rollcall_problems{instance="b"}', values: 1x8 0x22 }
      - { series: 'rollcall_disk_free_bytes{instance="a"}', values: 1000000000x10 999999999x20 }
      - { series: 'rollcall_grants_ending{instance="a"}', values: 0x10 1x20 }
      - { series: 'rollcall_grants_ending{instance="b"}', values: 0x10 1x20 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="RollcallCertificateExpires",instance="a"}', value: 1 }
          - { labels: '{alertname="RollcallProblems",instance="a"}', value: 1 }
          - { labels: '{alertname="RollcallDiskFills",instance="a"}', value: 1 }
          - { labels: '{alertname="RollcallTokenEnds"}', value: 1 }
  - name: more than three leader changes in an hour
    interval: 30s
    input_series:
      - { series: 'rollcall_leader_changes_total{instance="a"}', values: 0x5 2x5 5x5 }
      - { series: 'rollcall_leader_changes_total{instance="b"}', values: 0x5 2x5 5x5 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 5m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="RollcallLeaderChanges"}', value: 1 }
  - name: writes fail because of the cluster, not because of the client
    interval: 30s
    input_series:
      - { series: 'rollcall_writes_total{instance="a",outcome="no_quorum"}', values: 0x10 1+1x20 }
      - { series: 'rollcall_writes_total{instance="a",outcome="invalid_argument"}', values: 0+5x31 }
      - { series: 'rollcall_writes_total{instance="a",outcome="applied"}', values: 0+5x31 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 7m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="RollcallWritesFail",outcome="no_quorum"}', value: 1 }
  - name: commits and log writes become slow
    interval: 30s
    input_series:
      - {
          series: 'rollcall_commit_duration_seconds_bucket{instance="a",le="0.25"}',
          values: 0+100x10 1000x40,
        }
      - { series: 'rollcall_commit_duration_seconds_bucket{instance="a",le="1"}', values: 0+100x51 }
      - {
          series: 'rollcall_commit_duration_seconds_bucket{instance="a",le="+Inf"}',
          values: 0+100x51,
        }
      - {
          series: 'rollcall_log_write_duration_seconds_bucket{instance="a",le="0.1"}',
          values: 0+100x10 1000x40,
        }
      - {
          series: 'rollcall_log_write_duration_seconds_bucket{instance="a",le="1"}',
          values: 0+100x51,
        }
      - {
          series: 'rollcall_log_write_duration_seconds_bucket{instance="a",le="+Inf"}',
          values: 0+100x51,
        }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 15m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RollcallSlowCommits"}', value: 1 }
          - { labels: '{alertname="RollcallSlowDisk",instance="a"}', value: 1 }
  - name: the expiry brake, a lagging watch and late checks
    interval: 30s
    input_series:
      - { series: 'rollcall_held_instances{instance="a"}', values: 0x4 7x6 }
      - { series: 'rollcall_held_instances{instance="b"}', values: 0x11 }
      - { series: 'rollcall_watch_lag_revisions{instance="a"}', values: 10000x4 10001x6 }
      - { series: 'rollcall_checks_overdue{instance="b"}', values: 100x4 101x6 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="RollcallExpiryBrake"}', value: 1 }
          - { labels: '{alertname="RollcallWatchesBehind",instance="a"}', value: 1 }
          - { labels: '{alertname="RollcallChecksBehind",instance="b"}', value: 1 }
  - name: one alert for a service without a healthy instance, however many nodes report it
    interval: 30s
    input_series:
      - {
          series: 'rollcall_service_instances{instance="a",namespace="shop",service="payment",status="healthy"}',
          values: 2x4 0x6,
        }
      - {
          series: 'rollcall_service_instances{instance="b",namespace="shop",service="payment",status="healthy"}',
          values: 2x4 0x2 stale,
        }
      - {
          series: 'rollcall_service_instances{instance="c",namespace="shop",service="payment",status="healthy"}',
          values: 2x4 0x6,
        }
      - {
          series: 'rollcall_service_instances{instance="a",namespace="shop",service="payment",status="unhealthy"}',
          values: 0x4 2x6,
        }
      - {
          series: 'rollcall_service_instances{instance="a",namespace="shop",service="restarted",status="healthy"}',
          values: 1 0 0 1x8,
        }
      - {
          series: 'rollcall_service_instances{instance="a",namespace="shop",service="new",status="healthy"}',
          values: 1x11,
        }
      - {
          series: 'rollcall_service_instances{instance="b",namespace="shop",service="new",status="healthy"}',
          values: 0x11,
        }
      - {
          series: 'rollcall_service_instances{instance="a",namespace="shop",service="new",status="draining"}',
          values: 0x11,
        }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {
              labels: '{alertname="RollcallServiceUnavailable",namespace="shop",service="payment"}',
              value: 1,
            }
  - name: a last resort and a suspended split
    interval: 30s
    input_series:
      - {
          series: 'rollcall_last_resort_instances{instance="a",namespace="shop",service="payment"}',
          values: _x4 3x6,
        }
      - { series: 'rollcall_suspended_splits{instance="a"}', values: 0x4 1x6 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {
              labels: '{alertname="RollcallLastResort",namespace="shop",service="payment"}',
              value: 1,
            }
          - { labels: '{alertname="RollcallSplitSuspended"}', value: 1 }
  - name: a service loses most of its instances, and recovers
    interval: 30s
    input_series:
      - series: 'rollcall_degraded_service_failed_instances{instance="a",namespace="shop",service="payment"}'
        values: _x4 9x4 stale
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="RollcallServiceDegraded",namespace="shop",service="payment"}'
            value: 1
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: [] }
  - name: a crash loop that a restarted node has not counted yet, and its end
    interval: 30s
    input_series:
      - series: 'rollcall_crash_loop_failures{instance="a",namespace="shop",service="billing"}'
        values: _x4 3+3x4 stale
      - series: 'rollcall_crash_loop_failures{instance="b",namespace="shop",service="billing"}'
        values: _x4 3 stale
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples:
          - labels: '{alertname="RollcallCrashLoop",namespace="shop",service="billing"}'
            value: 1
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: [] }
  - name: an outsider for one scrape, and one that stays
    interval: 30s
    input_series:
      - series: 'rollcall_election_outsiders{instance="a",namespace="shop",service="billing"}'
        values: _ _ 1 stale _x4 1x4 stale
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1m, exp_samples: [] }
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 2m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - labels: '{alertname="RollcallElectionOutsider",namespace="shop",service="billing"}'
            value: 1
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 8m, exp_samples: [] }
  - name: services exceed the limit
    interval: 30s
    input_series:
      - { series: 'rollcall_services_omitted{instance="a"}', values: 0x10 3x40 }
      - { series: 'rollcall_services_omitted{instance="b"}', values: 0x10 3x40 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 20m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 21m
        exp_samples:
          - { labels: '{alertname="RollcallServicesOmitted"}', value: 1 }
  - name: the backups of one node fail, and another node has a recent one
    interval: 30s
    input_series:
      - { series: 'rollcall_backup_failing{instance="a"}', values: 0x10 1x30 }
      - { series: 'rollcall_backup_failing{instance="b"}', values: 1 0x40 }
      - { series: 'rollcall_backup_age_seconds{instance="a"}', values: 9000+30x41 }
      - { series: 'rollcall_backup_age_seconds{instance="b"}', values: 0+30x41 }
      - { series: 'rollcall_backup_interval_seconds{instance="a"}', values: 3600x41 }
      - { series: 'rollcall_backup_interval_seconds{instance="b"}', values: 3600x41 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="RollcallBackupFails",instance="a"}', value: 1 }
  - name: no node has a backup within two intervals
    interval: 30s
    input_series:
      - { series: 'rollcall_backup_age_seconds{instance="a"}', values: 9000+30x41 }
      - { series: 'rollcall_backup_age_seconds{instance="b"}', values: 6900+30x41 }
      - { series: 'rollcall_backup_interval_seconds{instance="a"}', values: 3600x41 }
      - { series: 'rollcall_backup_interval_seconds{instance="b"}', values: 3600x41 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 10m, exp_samples: [] }
      - expr: 'count without (alertstate, severity) (ALERTS{alertstate="firing"})'
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="RollcallBackupTooOld"}', value: 1 }
