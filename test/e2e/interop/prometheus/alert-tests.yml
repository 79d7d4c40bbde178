# For `promtool test rules`: the alerts of mirrors and definitions fire for the right series only.
rule_files: [../../../../cluster/prometheus/rules.yml]
evaluation_interval: 30s
tests:
  - interval: 30s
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
