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
              summary: "web1: the Redis master changed or restarted"
              description: >-
                Run `holdfast failovers 1` to see how long requests waited and whether writes may be lost. Check the
                old master's log for the cause.
              runbook: "troubleshooting.md in the manual, section HoldfastFailover"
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
              summary: "web1: more than two failovers in 15 minutes"
              description: >-
                Redis repeatedly stops responding for longer than down-after-milliseconds or cluster-node-timeout.
                Run SLOWLOG GET and LATENCY DOCTOR on the former masters, and check their disks and swap.
              runbook: "troubleshooting.md in the manual, section HoldfastFlapping"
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
              summary: "web1: no verified Redis master"
              description: >-
                Requests wait, then fail with NOMASTER. Run `holdfast status` on this host and on another one. If only
                this host is affected, check its network and credentials. Otherwise restore the missing sentinels or
                Redis nodes. On a cluster, the status names the affected shards.
              runbook: "troubleshooting.md in the manual, section HoldfastNoMaster"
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
              summary: "web1: too few sentinels are reachable for a failover"
              description: >-
                Requests are served, but a failed master may not be replaced. Run `holdfast status` and restore the
                unreachable sentinels.
              runbook: "troubleshooting.md in the manual, section HoldfastQuorumLost"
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
              summary: "web1: Prometheus cannot scrape holdfastd"
              description: >-
                Run `holdfast ping --live` on the host. If it responds, check metrics.listen and the network. If not,
                run `systemctl status holdfastd`.
              runbook: "troubleshooting.md in the manual, section HoldfastDown"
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
              summary: "Hosts use different masters for main"
              description: >-
                Writes to one of the masters will be lost. Run `holdfast status` on each side, and take the hosts with
                the lower epoch out of the load balancer.
              runbook: "troubleshooting.md in the manual, section HoldfastHostsDisagree"
