# SPDX-License-Identifier: Apache-2.0
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 1m
tests:
  - name: a lasting risk alerts, and a reboot does not
    interval: 1m
    input_series:
      - {series: 'holdfast_redundant{instance="lasting"}', values: '0x30'}
      - {series: 'holdfast_redundant{instance="reboot"}', values: '1x14 0x6'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="HoldfastAtRisk", instance="lasting"}', value: 1}]
  - name: a slow node raises one alert, and a brief mark none
    interval: 1m
    input_series:
      - {series: 'holdfast_node_slow{instance="a", node="lasting"}', values: '1x10'}
      - {series: 'holdfast_node_slow{instance="b", node="lasting"}', values: '1x10'}
      - {series: 'holdfast_trouble{instance="a", part="slow-node"}', values: '1x10'}
      - {series: 'holdfast_node_slow{instance="a", node="brief"}', values: '0x8 1x1'}
    promql_expr_test:
      - expr: count by (alertname, node) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{alertname="HoldfastSlowNode", node="lasting"}', value: 1}]
  - name: durability is compared only within a deployment
    interval: 1m
    input_series:
      - {series: 'holdfast_durability_info{job="mixed", instance="a", mode="async"}', values: '1x30'}
      - {series: 'holdfast_redundant{job="mixed", instance="a"}', values: '1x30'}
      - {series: 'holdfast_durability_info{job="mixed", instance="b", mode="replicated"}', values: '1x30'}
      - {series: 'holdfast_redundant{job="mixed", instance="b"}', values: '1x30'}
      - {series: 'holdfast_durability_info{job="two", instance="a", name="x", mode="async"}', values: '1x30'}
      - {series: 'holdfast_redundant{job="two", instance="a"}', values: '1x30'}
      - {series: 'holdfast_durability_info{job="two", instance="b", name="y", mode="replicated"}', values: '1x30'}
      - {series: 'holdfast_redundant{job="two", instance="b"}', values: '1x30'}
      - {series: 'holdfast_durability_info{job="fixed", instance="a", mode="async"}', values: '1x30'}
      - {series: 'holdfast_durability_info{job="fixed", instance="b", mode="replicated"}', values: '1x30'}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: '{alertname="HoldfastDurabilityDiffers", job="mixed"}', value: 1}]
