# SPDX-License-Identifier: Apache-2.0
# Alerts on counters: extrapolation, restarts of the daemon, and events before the first scrape.
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 15s
tests:
  - name: each host gets exactly its alerts
    interval: 15s
    input_series:
      - {series: 'holdfast_failovers_total{instance="two"}', values: '0x60 1x4 2x40'}
      - {series: 'holdfast_failovers_total{instance="three"}', values: '0x60 1x4 3x40'}
      - {series: 'holdfast_failovers_total{instance="three-and-restart"}', values: '0x60 1x2 2x2 0x2 1x40'}
      - {series: 'holdfast_unavailable_seconds_total{instance="young"}', values: '_x74 0.1 4x20'}
      - {series: 'holdfast_failovers_total{instance="early"}', values: '_x70 1x20'}
      - {series: 'holdfast_possibly_lost_writes_total{instance="early"}', values: '_x70 2x20'}
      - {series: 'process_start_time_seconds{instance="early"}', values: '_x70 1040x20'}
      - {series: 'holdfast_unreplicated_total{instance="unreplicated"}', values: '0x70 1x20'}
      # Rejections that continue long after a failover.
      - {series: 'holdfast_failovers_total{instance="rejecting"}', values: '0x60 1x40'}
      - {series: 'holdfast_master_refuses{instance="rejecting"}', values: '0x60 1x40'}
    promql_expr_test:
      - expr: count by (alertname, instance) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="HoldfastFailover", instance="two"}', value: 1}
          - {labels: '{alertname="HoldfastFailover", instance="three"}', value: 1}
          - {labels: '{alertname="HoldfastFlapping", instance="three"}', value: 1}
          - {labels: '{alertname="HoldfastFailover", instance="three-and-restart"}', value: 1}
          - {labels: '{alertname="HoldfastFlapping", instance="three-and-restart"}', value: 1}
          - {labels: '{alertname="HoldfastFailover", instance="early"}', value: 1}
          - {labels: '{alertname="HoldfastPossiblyLostWrites", instance="early"}', value: 1}
          - {labels: '{alertname="HoldfastRequestsFail", instance="unreplicated"}', value: 1}
          - {labels: '{alertname="HoldfastFailover", instance="rejecting"}', value: 1}
          - {labels: '{alertname="HoldfastRedisRefuses", instance="rejecting"}', value: 1}
  - name: two failovers are not flapping when scrapes and evaluations are not aligned
    interval: 14s
    input_series:
      - {series: 'holdfast_failovers_total{instance="two"}', values: '0x70 1x4 2x40'}
    promql_expr_test:
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="HoldfastFailover"}', value: 1}
