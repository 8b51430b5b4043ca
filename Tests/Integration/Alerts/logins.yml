# SPDX-License-Identifier: Apache-2.0
# Days of logins, and which alerts it gives. Tests/Integration/Alerts/run has promtool try them.
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 5m
tests:
  - name: many failed logins on the first day, as always there
    interval: 1m
    input_series:
      - series: 'holdfast_logins_total{instance="web1", outcome="fail"}'
        values: '0+120x300'
    alert_rule_test:
      - eval_time: 10m
        alertname: HoldfastLoginSpike
        exp_alerts: []
      - eval_time: 4h
        alertname: HoldfastLoginSpike
        exp_alerts: []
  - name: a spike of failed logins on the first day
    interval: 1m
    input_series:
      - series: 'holdfast_logins_total{instance="web1", outcome="fail"}'
        values: '0+12x120 1440+600x60'
    alert_rule_test:
      - eval_time: 110m
        alertname: HoldfastLoginSpike
        exp_alerts: []
      - eval_time: 2h10m
        alertname: HoldfastLoginSpike
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1, outcome: fail}
            exp_annotations:
              summary: "web1: failed logins are far above normal"
              description: >-
                Run `holdfast sessions stats --failed YYYY-MM-DD` with today's UTC date to list the users and
                addresses with the most failures.
              runbook: "troubleshooting.md in the manual, section HoldfastLoginSpike"
  - name: a spike of failed logins on the tenth day
    interval: 1m
    input_series:
      - series: 'holdfast_logins_total{instance="web1", outcome="fail"}'
        values: '0+120x14400 1728000+1200x60'
    alert_rule_test:
      - eval_time: 9d
        alertname: HoldfastLoginSpike
        exp_alerts: []
      - eval_time: 10d10m
        alertname: HoldfastLoginSpike
        exp_alerts:
          - exp_labels: {severity: warning, instance: web1, outcome: fail}
            exp_annotations:
              summary: "web1: failed logins are far above normal"
              description: >-
                Run `holdfast sessions stats --failed YYYY-MM-DD` with today's UTC date to list the users and
                addresses with the most failures.
              runbook: "troubleshooting.md in the manual, section HoldfastLoginSpike"
