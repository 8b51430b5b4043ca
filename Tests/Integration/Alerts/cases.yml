# SPDX-License-Identifier: Apache-2.0
# What happens, and which alerts it gives. Tests/Integration/Alerts/run has promtool try them.
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 15s
tests:
  - name: a failover of 1.3 s, between two looks
    interval: 15s
    input_series:
      - series: 'holdfast_failovers_total{instance="web1"}'
        values: '0x20 1x200'
      - series: 'holdfast_unavailable_seconds_total{instance="web1"}'
        values: '0x20 1.3x200'
      - series: 'holdfast_master_serving{instance="web1"}'
        values: '1x220'
    alert_rule_test:
      - eval_time: 6m
        alertname: HoldfastFailover
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1}
            exp_annotations:
              summary: "web1: the master has changed, or was restarted"
              check: "holdfast failovers 1"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastfailover"
      - eval_time: 6m
        alertname: HoldfastFlapping
        exp_alerts: []
      - eval_time: 6m
        alertname: HoldfastUnavailable
        exp_alerts: []
      - eval_time: 6m
        alertname: HoldfastNoMaster
        exp_alerts: []
      - eval_time: 20m
        alertname: HoldfastFailover
        exp_alerts: []
  - name: the master changes again and again
    interval: 15s
    input_series:
      - series: 'holdfast_failovers_total{instance="web1"}'
        values: '0x8 1x8 2x8 3x8 4x40'
    alert_rule_test:
      - eval_time: 9m
        alertname: HoldfastFlapping
        exp_alerts:
          - exp_labels: {severity: critical, instance: web1}
            exp_annotations:
              summary: "web1: the master changes again and again"
              check: "holdfast failovers; the nodes' logs; down-after-milliseconds"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastflapping"
  - name: a master that does not come back
    interval: 15s
    input_series:
      - series: 'holdfast_master_serving{instance="web1"}'
        values: '1x8 0x40'
    alert_rule_test:
      - eval_time: 2m15s
        alertname: HoldfastNoMaster
        exp_alerts: []
      - eval_time: 3m
        alertname: HoldfastNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, instance: web1}
            exp_annotations:
              summary: "web1: no verified master, requests wait or fail"
              check: "holdfast status, on that host and on another one"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastnomaster"
  - name: two of three sentinels are gone
    interval: 15s
    input_series:
      - series: 'holdfast_sentinels_known{instance="web1"}'
        values: '3x40'
      - series: 'holdfast_sentinels_reachable{instance="web1"}'
        values: '3x8 1x32'
    alert_rule_test:
      - eval_time: 2m
        alertname: HoldfastQuorumLost
        exp_alerts: []
      - eval_time: 4m
        alertname: HoldfastQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: web1}
            exp_annotations:
              summary: "web1: too few sentinels answer: if the master fails, nobody replaces it"
              check: "holdfast status; bring sentinels back"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastquorumlost"
  - name: a host does not answer
    interval: 15s
    input_series:
      - series: 'up{job="holdfast", instance="web1"}'
        values: '1x8 0x40'
      - series: 'up{job="holdfast", instance="web2"}'
        values: '1x48'
    alert_rule_test:
      - eval_time: 4m
        alertname: HoldfastDown
        exp_alerts:
          - exp_labels: {severity: critical, job: holdfast, instance: web1}
            exp_annotations:
              summary: "web1: holdfastd does not answer"
              check: "systemctl status holdfastd, on that host"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastdown"
  - name: hosts follow two masters
    interval: 15s
    input_series:
      - series: 'holdfast_master_info{instance="web1", name="main", master="10.0.0.1:6379"}'
        values: '1x40'
      - series: 'holdfast_master_info{instance="web2", name="main", master="10.0.0.1:6379"}'
        values: '1x8 _x32'
      - series: 'holdfast_master_info{instance="web2", name="main", master="10.0.0.2:6379"}'
        values: '_x9 1x32'
    alert_rule_test:
      - eval_time: 1m
        alertname: HoldfastHostsDisagree
        exp_alerts: []
      - eval_time: 8m
        alertname: HoldfastHostsDisagree
        exp_alerts:
          - exp_labels: {severity: critical, name: main}
            exp_annotations:
              summary: "hosts use different masters of main: writes to one of them will be lost"
              check: "holdfast status, on hosts of either side"
              runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfasthostsdisagree"
