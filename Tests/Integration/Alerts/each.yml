# SPDX-License-Identifier: Apache-2.0
# A host for each alert, on which nothing else is wrong; and hosts that are well. Tests/Integration/Alerts/run has promtool try them.
rule_files: [../../../config/monitoring/prometheus-alerts.yml]
evaluation_interval: 15s
tests:
  - name: each alert comes, and no other one
    interval: 15s
    input_series:
      - {series: 'holdfast_master_serving{instance="no-master"}', values: '0x40'}
      - {series: 'up{job="holdfast", instance="down"}', values: '0x40'}
      - {series: 'holdfast_failovers_total{instance="failover"}', values: '0x8 1x32'}
      - {series: 'holdfast_master_info{instance="one", name="main", master="10.0.0.1:6379"}', values: '1x40'}
      - {series: 'holdfast_master_info{instance="other", name="main", master="10.0.0.2:6379"}', values: '1x40'}
      - {series: 'holdfast_unavailable_seconds_total{instance="unavailable"}', values: '0x8 8x32'}
      - {series: 'holdfast_sentinels_known{instance="quorum"}', values: '3x40'}
      - {series: 'holdfast_sentinels_reachable{instance="quorum"}', values: '1x40'}
      # A majority is reachable, but the configured quorum is higher.
      - {series: 'holdfast_sentinels_known{instance="high-quorum"}', values: '5x40'}
      - {series: 'holdfast_sentinels_needed{instance="high-quorum"}', values: '4x40'}
      - {series: 'holdfast_sentinels_reachable{instance="high-quorum"}', values: '3x40'}
      - {series: 'holdfast_sentinels_known{instance="exact-quorum"}', values: '5x40'}
      - {series: 'holdfast_sentinels_needed{instance="exact-quorum"}', values: '4x40'}
      - {series: 'holdfast_sentinels_reachable{instance="exact-quorum"}', values: '4x40'}
      - {series: 'holdfast_sentinels_known{instance="no-replica"}', values: '3x40'}
      - {series: 'holdfast_replicas_promotable{instance="no-replica"}', values: '0x40'}
      - {series: 'holdfast_writes_fenced{instance="fenced"}', values: '1x40'}
      - {series: 'holdfast_waiting_clients{instance="waiting"}', values: '7x40'}
      - {series: 'holdfast_nomaster_total{instance="failing"}', values: '0x40'}
      - {series: 'holdfast_overloaded_total{instance="failing"}', values: '0x40'}
      - {series: 'holdfast_uncertain_total{instance="failing"}', values: '0x32 1x8'}
      - {series: 'holdfast_requests_failing{instance="full-memory", code="OOM"}', values: '0x24 1x16'}
      - {series: 'holdfast_failed_requests_total{instance="full-memory", code="OOM"}', values: '0x24 9+9x16'}
      # Pops that replicas did not confirm were delivered without an error.
      - {series: 'holdfast_unreplicated_total{instance="popping"}', values: '0+5x40'}
      - {series: 'holdfast_failed_requests_total{instance="popping", code="UNREPLICATED"}', values: '0x40'}
      - {series: 'holdfast_failed_requests_total{instance="popping", code="OOM"}', values: '0x40'}
      - {series: 'holdfast_certificate_expiry_timestamp_seconds{instance="expiring", certificate="a"}', values: '864000x40'}
      - {series: 'holdfast_certificate_expiry_timestamp_seconds{instance="expiring", certificate="b"}', values: '8640000x40'}
      - {series: 'holdfast_possibly_lost_writes_total{instance="lost"}', values: '0x8 2x32'}
      - {series: 'holdfast_failovers_lossy_total{instance="lossy"}', values: '0x8 1x32'}
      - {series: 'holdfast_master_refuses{instance="refuses"}', values: '1x40'}
      - {series: 'holdfast_databases_refused{instance="database"}', values: '1x40'}
      - {series: 'holdfast_wrong_passwords_total{instance="guessed"}', values: '0+60x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{instance="slow", class="read", le="0.1"}', values: '0x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{instance="slow", class="read", le="0.5"}', values: '0+9x40'}
      - {series: 'holdfast_request_duration_seconds_bucket{instance="slow", class="read", le="+Inf"}', values: '0+9x40'}
      - {series: 'holdfast_keys_without_ttl{instance="endless"}', values: '5x40'}
      - {series: 'holdfast_clients{instance="full"}', values: '90x40'}
      - {series: 'holdfast_clients_limit{instance="full"}', values: '100x40'}
      - {series: 'holdfast_denied_total{instance="refusing"}', values: '0+1x40'}
      - {series: 'holdfast_refused_clients_total{instance="refusing"}', values: '0x40'}
      - {series: 'holdfast_trouble{instance="trouble", part="metrics.listen"}', values: '1x40'}
      - {series: 'holdfast_trouble{instance="unprotected", part="durability.replicas"}', values: '1x40'}
      - {series: 'holdfast_journal_dropped_total{instance="dropping"}', values: '0x8 5x32'}
      - {series: 'holdfast_settings_taken{instance="settings"}', values: '0x40'}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="HoldfastNoMaster", instance="no-master"}', value: 1}
          - {labels: '{alertname="HoldfastDown", instance="down"}', value: 1}
          - {labels: '{alertname="HoldfastFailover", instance="failover"}', value: 1}
          - {labels: '{alertname="HoldfastHostsDisagree"}', value: 1}
          - {labels: '{alertname="HoldfastUnavailable", instance="unavailable"}', value: 1}
          - {labels: '{alertname="HoldfastQuorumLost", instance="quorum"}', value: 1}
          - {labels: '{alertname="HoldfastQuorumLost", instance="high-quorum"}', value: 1}
          - {labels: '{alertname="HoldfastNoReplica", instance="no-replica"}', value: 1}
          - {labels: '{alertname="HoldfastWritesUnprotected", instance="unprotected"}', value: 1}
          - {labels: '{alertname="HoldfastWritesFenced", instance="fenced"}', value: 1}
          - {labels: '{alertname="HoldfastRequestsWait", instance="waiting"}', value: 1}
          - {labels: '{alertname="HoldfastRequestsFail", instance="failing"}', value: 1}
          - {labels: '{alertname="HoldfastRequestsFail", instance="full-memory"}', value: 1}
          - {labels: '{alertname="HoldfastErrorRate", instance="full-memory"}', value: 1}
          - {labels: '{alertname="HoldfastCertificateExpires", instance="expiring"}', value: 1}
          - {labels: '{alertname="HoldfastPossiblyLostWrites", instance="lost"}', value: 1}
          - {labels: '{alertname="HoldfastPossiblyLostWrites", instance="lossy"}', value: 1}
          - {labels: '{alertname="HoldfastRedisRefuses", instance="refuses"}', value: 1}
          - {labels: '{alertname="HoldfastDatabaseRefused", instance="database"}', value: 1}
          - {labels: '{alertname="HoldfastPasswordsGuessed", instance="guessed"}', value: 1}
          - {labels: '{alertname="HoldfastSlow", instance="slow"}', value: 1}
          - {labels: '{alertname="HoldfastKeysWithoutTTL", instance="endless"}', value: 1}
          - {labels: '{alertname="HoldfastClientsNearLimit", instance="full"}', value: 1}
          - {labels: '{alertname="HoldfastClientsRefused", instance="refusing"}', value: 1}
          - {labels: '{alertname="HoldfastTrouble", instance="trouble"}', value: 1}
          - {labels: '{alertname="HoldfastEventsDropped", instance="dropping"}', value: 1}
          - {labels: '{alertname="HoldfastSettingsRefused", instance="settings"}', value: 1}
  - name: hosts that are well give none
    interval: 15s
    input_series:
      - {series: 'up{job="holdfast", instance="web1"}', values: '1x280'}
      - {series: 'holdfast_master_serving{instance="web1"}', values: '1x280'}
      - {series: 'holdfast_master_info{instance="web1", name="main", master="10.0.0.1:6379"}', values: '1x280'}
      - {series: 'holdfast_master_info{instance="web2", name="shop", master="10.0.0.9:6379"}', values: '1x280'}
      # Another installation, and two hosts with a Redis of their own and no Sentinel.
      - {series: 'holdfast_master_info{job="test", instance="t1", name="main", master="10.1.0.1:6379"}', values: '1x280'}
      - {series: 'holdfast_master_info{instance="dev1", master="10.2.0.1:6379"}', values: '1x280'}
      - {series: 'holdfast_master_info{instance="dev2", master="10.2.0.2:6379"}', values: '1x280'}
      - {series: 'holdfast_sentinels_known{instance="web1"}', values: '3x280'}
      - {series: 'holdfast_sentinels_reachable{instance="web1"}', values: '3x280'}
      - {series: 'holdfast_replicas_promotable{instance="web1"}', values: '2x280'}
      - {series: 'holdfast_settings_taken{instance="web1"}', values: '1x280'}
      - {series: 'holdfast_unavailable_seconds_total{instance="web1"}', values: '0.2x280'}
      # Writes that were lost an hour ago are no news.
      - {series: 'holdfast_possibly_lost_writes_total{instance="web1"}', values: '0x8 2x272'}
    promql_expr_test:
      - expr: ALERTS
        eval_time: 65m
        exp_samples: []
