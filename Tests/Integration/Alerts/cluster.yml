# SPDX-License-Identifier: Apache-2.0
# The alerts that differ on a cluster.
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 15s
tests:
  - name: one flapping shard pages, and a switchover of every shard does not
    interval: 15s
    input_series:
      - {series: 'holdfast_cluster_nodes_known{instance="rolling"}', values: '6x40'}
      - {series: 'holdfast_failovers_total{instance="rolling"}', values: '0x9 1x9 2x9 3x10'}
      - {series: 'holdfast_shard_generation{instance="rolling", shard="0"}', values: '1x9 2x30'}
      - {series: 'holdfast_shard_generation{instance="rolling", shard="1"}', values: '1x19 2x20'}
      - {series: 'holdfast_shard_generation{instance="rolling", shard="2"}', values: '1x29 2x10'}
      - {series: 'holdfast_cluster_nodes_known{instance="flapping"}', values: '6x40'}
      - {series: 'holdfast_failovers_total{instance="flapping"}', values: '0x9 1x9 2x9 3x10'}
      - {series: 'holdfast_shard_generation{instance="flapping", shard="1"}', values: '1x9 2x9 3x9 4x10'}
    promql_expr_test:
      - expr: count by (instance, shard) (ALERTS{alertname="HoldfastFlapping", alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{instance="flapping", shard="1"}', value: 1}
  - name: unassigned slots page once a shard is known
    interval: 15s
    input_series:
      - {series: 'holdfast_cluster_slots_assigned{instance="complete"}', values: '16384x8'}
      - {series: 'holdfast_cluster_slots_assigned{instance="partial"}', values: '16000x8'}
      - {series: 'holdfast_cluster_slots_assigned{instance="starting"}', values: '0x8'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="HoldfastSlotsUnassigned", instance="partial"}', value: 1}
  - name: hosts that use different masters page, unless they only number the shards differently or one of them waits
    interval: 15s
    input_series:
      - {series: 'holdfast_shard_info{job="agree", instance="a", shard="0", master="m1"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="agree", instance="a", shard="0"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="agree", instance="a", shard="1", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="agree", instance="a", shard="1"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="agree", instance="b", shard="0", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="agree", instance="b", shard="0"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="agree", instance="b", shard="1", master="m1"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="agree", instance="b", shard="1"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="split", instance="a", shard="0", master="m1"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="split", instance="a", shard="0"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="split", instance="a", shard="1", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="split", instance="a", shard="1"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="split", instance="b", shard="0", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="split", instance="b", shard="0"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="split", instance="b", shard="1", master="m3"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="split", instance="b", shard="1"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="behind", instance="a", shard="0", master="m1"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="behind", instance="a", shard="0"}', values: '0x8'}
      - {series: 'holdfast_shard_info{job="behind", instance="a", shard="1", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="behind", instance="a", shard="1"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="behind", instance="b", shard="0", master="m2"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="behind", instance="b", shard="0"}', values: '1x8'}
      - {series: 'holdfast_shard_info{job="behind", instance="b", shard="1", master="m3"}', values: '1x8'}
      - {series: 'holdfast_shard_serving{job="behind", instance="b", shard="1"}', values: '1x8'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="HoldfastHostsDisagree", alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{job="split"}', value: 1}
