# SPDX-License-Identifier: Apache-2.0
# Alerts for Prometheus, on what holdfastd tells at metrics.listen. Every host tells its own view. Have holdfast in the
# job's name: HoldfastDown looks for it. Two installations whose masters have the same name need two jobs.
# runbook_url is where the package keeps the guide: put your own site there if you publish it.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoMaster
        expr: holdfast_master_serving == 0
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no verified master, requests wait or fail"
          check: "holdfast status, on that host and on another one"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastnomaster"

      - alert: HoldfastFailover
        # The second line covers a failover before the first scrape of a new process.
        expr: >-
          increase(holdfast_failovers_total[10m]) > 0
          or holdfast_failovers_total > 0 and time() - process_start_time_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the master has changed, or was restarted"
          check: "holdfast failovers 1"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastfailover"

      - alert: HoldfastDown
        expr: up{job=~".*holdfast.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: holdfastd does not answer"
          check: "systemctl status holdfastd, on that host"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastdown"

      - alert: HoldfastHostsDisagree
        expr: count by (job, name) (count by (job, name, master) (holdfast_master_info{name!=""})) > 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "hosts use different masters of {{ $labels.name }}: writes to one of them will be lost"
          check: "holdfast status, on hosts of either side"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfasthostsdisagree"

      - alert: HoldfastFlapping
        # increase() extrapolates two failovers to more than 2. The second line counts across restarts of the daemon.
        expr: >-
          holdfast_failovers_total - min_over_time(holdfast_failovers_total[15m]) > 2
          or changes(holdfast_failovers_total[15m]) - resets(holdfast_failovers_total[15m]) > 2
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the master changes again and again"
          check: "holdfast failovers; the nodes' logs; down-after-milliseconds"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastflapping"

      - alert: HoldfastUnavailable
        # increase() is needed only across a restart of the daemon; on a new series it can double the value.
        expr: >-
          holdfast_unavailable_seconds_total - min_over_time(holdfast_unavailable_seconds_total[10m]) > 5
          or increase(holdfast_unavailable_seconds_total[10m]) > 5 and resets(holdfast_unavailable_seconds_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ printf \"%.0f\" $value }} seconds without a master in the last ten minutes"
          check: "holdfast failovers, on that host and on another one"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastunavailable"

      - alert: HoldfastQuorumLost
        expr: holdfast_sentinels_known > 0 and holdfast_sentinels_reachable <= holdfast_sentinels_known / 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: too few sentinels answer: if the master fails, nobody replaces it"
          check: "holdfast status; bring sentinels back"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastquorumlost"

      - alert: HoldfastNoReplica
        expr: holdfast_sentinels_known > 0 and holdfast_replicas_promotable == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no replica can be promoted"
          check: "holdfast doctor"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastnoreplica"

      - alert: HoldfastWritesFenced
        expr: holdfast_writes_fenced == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: writes wait for a failover that does not end"
          check: "holdfast status; is the failover's leader alive?"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastwritesfenced"

      - alert: HoldfastRequestsWait
        expr: holdfast_waiting_clients > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $value }} clients wait"
          check: "holdfast top; holdfast clients"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastrequestswait"

      - alert: HoldfastRequestsFail
        expr: >-
          rate(holdfast_nomaster_total[5m]) + rate(holdfast_overloaded_total[5m]) + rate(holdfast_uncertain_total[5m]) > 0
          or rate(holdfast_unreplicated_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: requests end without a sure outcome"
          check: "holdfast status; the README's table of error words says what apps see"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastrequestsfail"

      - alert: HoldfastPossiblyLostWrites
        # The last two lines cover a loss before the first scrape of a new process.
        expr: >-
          increase(holdfast_possibly_lost_writes_total[1h]) > 0 or increase(holdfast_failovers_lossy_total[1h]) > 0
          or (holdfast_possibly_lost_writes_total > 0 or holdfast_failovers_lossy_total > 0)
          and time() - process_start_time_seconds < 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: acknowledged writes may be lost"
          check: "holdfast failovers says what is known of them"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastpossiblylostwrites"

      - alert: HoldfastRedisRefuses
        # With min-replicas-to-write, every new master briefly answers NOREPLICAS, and the gauge stays 1 for a minute.
        expr: holdfast_master_refuses > 0 unless changes(holdfast_failovers_total[2m]) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: Redis answers, and refuses requests"
          check: "holdfast status has Redis' own words"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastredisrefuses"

      - alert: HoldfastDatabaseRefused
        expr: holdfast_databases_refused > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: Redis refuses a database that the settings name"
          check: "holdfast status; databases in redis.conf, +select of the ACL user"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastdatabaserefused"

      - alert: HoldfastPasswordsGuessed
        expr: rate(holdfast_wrong_passwords_total[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: wrong passwords keep coming"
          check: "journalctl -u holdfastd; an app with an old password, or somebody guesses"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastpasswordsguessed"

      - alert: HoldfastSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(holdfast_request_duration_seconds_bucket{class!="pinned"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: one request in a hundred takes over 0.1 s"
          check: "holdfast top; redis-cli --latency at the master"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastslow"

      - alert: HoldfastLoginSpike
        expr: rate(holdfast_logins_total{outcome="fail"}[5m]) > 1 and rate(holdfast_logins_total{outcome="fail"}[5m]) > 5 * avg_over_time(rate(holdfast_logins_total{outcome="fail"}[5m])[1d:5m] offset 5m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: failed logins far above the usual"
          check: "holdfast sessions stats --failed DAY"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastloginspike"

      - alert: HoldfastKeysWithoutTTL
        expr: holdfast_keys_without_ttl > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: session keys that never end"
          check: "holdfast sessions sweep, then with --repair"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastkeyswithoutttl"

      - alert: HoldfastClientsNearLimit
        expr: holdfast_clients > 0.8 * holdfast_clients_limit or holdfast_in_flight > 0.8 * holdfast_in_flight_limit
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: near a limit"
          check: "holdfast clients; limits.* in the settings"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastclientsnearlimit"

      - alert: HoldfastClientsRefused
        expr: rate(holdfast_denied_total[5m]) + rate(holdfast_refused_clients_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: clients are refused by rules or limits"
          check: "holdfast events"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastclientsrefused"

      - alert: HoldfastTrouble
        expr: holdfast_trouble > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.part }} does not work as it was set"
          check: "holdfast status; holdfast doctor"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfasttrouble"

      - alert: HoldfastEventsDropped
        expr: increase(holdfast_journal_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: log events were lost"
          check: "systemctl status systemd-journald"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfasteventsdropped"

      - alert: HoldfastSettingsRefused
        expr: holdfast_settings_taken == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the settings' file was refused: the daemon would not start with it"
          check: "holdfastd --check-config --config /etc/holdfast/holdfastd.yaml"
          runbook_url: "file:///usr/share/doc/holdfast/Sources/Documentation/reference/events.md#holdfastsettingsrefused"
