# SPDX-License-Identifier: Apache-2.0
# Prometheus alerting rules for the metrics that holdfastd serves on metrics.listen. Each host reports its own view.
# The scrape job's name must contain "holdfast", which HoldfastDown matches. If two deployments use the same master name,
# scrape them as separate jobs. Clusters have no name, so each needs its own job. If you publish the manual, add a
# runbook_url annotation that points to it.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoMaster
        expr: holdfast_master_serving == 0
        for: 20s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no verified Redis master"
          description: >-
            Requests wait, then fail with NOMASTER. Run `holdfast status` on this host and on another one. If only
            this host is affected, check its network and credentials. Otherwise restore the missing sentinels or Redis
            nodes. On a cluster, the status names the affected shards.
          runbook: "troubleshooting.md in the manual, section HoldfastNoMaster"

      - alert: HoldfastFailover
        # The second line covers a failover before the first scrape of a new process.
        expr: >-
          increase(holdfast_failovers_total[10m]) > 0
          or holdfast_failovers_total > 0 and time() - process_start_time_seconds < 600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the Redis master changed or restarted"
          description: >-
            Run `holdfast failovers 1` to see how long requests waited and whether writes may be lost. Check the old
            master's log for the cause.
          runbook: "troubleshooting.md in the manual, section HoldfastFailover"

      - alert: HoldfastDown
        expr: up{job=~".*holdfast.*"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: Prometheus cannot scrape holdfastd"
          description: >-
            Run `holdfast ping --live` on the host. If it responds, check metrics.listen and the network. If not, run
            `systemctl status holdfastd`.
          runbook: "troubleshooting.md in the manual, section HoldfastDown"

      - alert: HoldfastHostsDisagree
        # Hosts number a cluster's shards differently, so the last lines compare the masters in use with the shard count.
        expr: >-
          count by (job, name) (count by (job, name, master) (holdfast_master_info{name!=""})) > 1
          or count by (job) (count by (job, master) (holdfast_shard_info and on (job, instance, shard) holdfast_shard_serving == 1))
          > max by (job) (count by (job, instance) (holdfast_shard_info))
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Hosts use different masters for {{ or $labels.name $labels.job }}"
          description: >-
            Writes to one of the masters will be lost. Run `holdfast status` on each side, and take the hosts with the
            lower epoch out of the load balancer.
          runbook: "troubleshooting.md in the manual, section HoldfastHostsDisagree"

      - alert: HoldfastFlapping
        # increase() extrapolates two failovers to more than 2. The second line counts across restarts of the daemon.
        # A cluster's shards are counted separately, because a rolling upgrade switches each of them.
        expr: >-
          (holdfast_failovers_total - min_over_time(holdfast_failovers_total[15m]) > 2
          or changes(holdfast_failovers_total[15m]) - resets(holdfast_failovers_total[15m]) > 2)
          unless holdfast_cluster_nodes_known
          or holdfast_shard_generation - min_over_time(holdfast_shard_generation[15m]) > 2
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: more than two failovers in 15 minutes"
          description: >-
            Redis repeatedly stops responding for longer than down-after-milliseconds or cluster-node-timeout. Run
            SLOWLOG GET and LATENCY DOCTOR on the former masters, and check their disks and swap.
          runbook: "troubleshooting.md in the manual, section HoldfastFlapping"

      - alert: HoldfastUnavailable
        # increase() is needed only across a restart of the daemon; on a new series it can double the value.
        expr: >-
          holdfast_unavailable_seconds_total - min_over_time(holdfast_unavailable_seconds_total[10m]) > 5
          or increase(holdfast_unavailable_seconds_total[10m]) > 5 and resets(holdfast_unavailable_seconds_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ printf \"%.0f\" $value }} seconds without a master in the last 10 minutes"
          description: >-
            Run `holdfast failovers` on this host and on another one. If only this host had an outage, check its
            network.
          runbook: "troubleshooting.md in the manual, section HoldfastUnavailable"

      - alert: HoldfastQuorumLost
        # The second line also works for hosts whose release does not export holdfast_sentinels_needed.
        expr: >-
          holdfast_sentinels_reachable < holdfast_sentinels_needed
          or holdfast_sentinels_known > 0 and holdfast_sentinels_reachable <= holdfast_sentinels_known / 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: too few sentinels are reachable for a failover"
          description: >-
            Requests are served, but a failed master may not be replaced. Run `holdfast status` and restore the
            unreachable sentinels.
          runbook: "troubleshooting.md in the manual, section HoldfastQuorumLost"

      - alert: HoldfastNoReplica
        expr: (holdfast_sentinels_known > 0 or holdfast_cluster_nodes_known > 0) and holdfast_replicas_promotable == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: no replica can be promoted"
          description: >-
            Requests are served, but a failed master cannot be replaced. Run `holdfast doctor`, and check INFO
            replication and the log on each replica.
          runbook: "troubleshooting.md in the manual, section HoldfastNoReplica"

      - alert: HoldfastAtRisk
        # Long enough for a host to reboot. HoldfastNoMaster covers an outage.
        expr: holdfast_redundant == 0 unless holdfast_master_serving == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: losing one Redis host could stop writes"
          description: >-
            Requests are served, but do not restart any Redis host. `holdfast status` shows the reason and the fix.
          runbook: "troubleshooting.md in the manual, section HoldfastAtRisk"

      - alert: HoldfastSlowNode
        # One alert for each node, however many hosts report it.
        expr: max by (job, node) (holdfast_node_slow) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Redis node {{ $labels.node }} is much slower than the others"
          description: >-
            Check its host's CPU limits, disk and network. Do not restart another Redis host meanwhile.
          runbook: "troubleshooting.md in the manual, section HoldfastSlowNode"

      - alert: HoldfastDurabilityDiffers
        # Hosts with redis.address may each have their own Redis, and do not export holdfast_redundant.
        expr: >-
          count by (job, name) (count by (job, name, mode, replicas, min_replicas, exactly_once)
          (holdfast_durability_info and on (job, instance) holdfast_redundant)) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Hosts use different durability settings for {{ or $labels.name $labels.job }}"
          description: >-
            A failover can lose the writes of the hosts with weaker settings. Compare holdfast_durability_info, and run
            `holdfast status` on the hosts that differ.
          runbook: "troubleshooting.md in the manual, section HoldfastDurabilityDiffers"

      - alert: HoldfastWritesUnprotected
        # Every failover leaves the new master without a replica for a moment.
        expr: holdfast_trouble{part="durability.replicas"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: writes are acknowledged without a replica"
          description: >-
            No replica is in sync and writes continue, so losing the master loses acknowledged writes.
            `holdfast status` names the master. Restore a replica.
          runbook: "troubleshooting.md in the manual, section HoldfastWritesUnprotected"

      - alert: HoldfastSlotsUnassigned
        # 0 means that no shard is known, which HoldfastNoMaster covers.
        expr: holdfast_cluster_slots_assigned > 0 and holdfast_cluster_slots_assigned < 16384
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: only {{ $value }} of 16384 hash slots belong to a shard"
          description: >-
            Requests for the other slots fail. Run `holdfast doctor`. Stop all writes before `redis-cli --cluster fix`.
          runbook: "troubleshooting.md in the manual, section HoldfastSlotsUnassigned"

      - alert: HoldfastWritesFenced
        expr: holdfast_writes_fenced == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: writes are paused by a stuck failover"
          description: >-
            Writes wait, then fail with NOMASTER. `holdfast status` names the sentinel that leads the failover. Start
            it if it is down; otherwise read its log.
          runbook: "troubleshooting.md in the manual, section HoldfastWritesFenced"

      - alert: HoldfastRequestsWait
        expr: holdfast_waiting_clients > 0
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: clients are waiting (currently {{ $value }})"
          description: >-
            Run `holdfast status`. If the master is healthy, the clients need dedicated connections: find the app with
            `holdfast clients`, or raise pool.leasedPerWorker.
          runbook: "troubleshooting.md in the manual, section HoldfastRequestsWait"

      - alert: HoldfastErrorRate
        expr: holdfast_requests_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: requests keep failing with {{ $labels.code }}"
          description: >-
            `holdfast status` names the node and the fix. UNREPLICATED or NOREPLICAS: restore a replica. OOM: raise
            maxmemory. MISCONF: free disk space, or switch over. NOPERM: check ACL LOG. OVERLOADED: find the app with
            `holdfast clients`.
          runbook: "troubleshooting.md in the manual, section HoldfastErrorRate"

      - alert: HoldfastRequestsFail
        # The other lines are for hosts whose release does not export holdfast_failed_requests_total.
        expr: >-
          rate(holdfast_failed_requests_total[5m]) > 0
          or (rate(holdfast_nomaster_total[5m]) + rate(holdfast_overloaded_total[5m]) + rate(holdfast_uncertain_total[5m]) > 0
          or rate(holdfast_unreplicated_total[5m]) > 0) unless ignoring (code) holdfast_failed_requests_total
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: some requests failed{{ with $labels.code }} with {{ . }}{{ end }}"
          description: >-
            Apps received errors in the last five minutes. `holdfast status` counts each error code, and `holdfast
            events` shows the cause.
          runbook: "troubleshooting.md in the manual, section HoldfastRequestsFail"

      - alert: HoldfastPossiblyLostWrites
        # The last two lines cover a loss before the first scrape of a new process.
        expr: >-
          increase(holdfast_possibly_lost_writes_total[1h]) > 0 or increase(holdfast_failovers_lossy_total[1h]) > 0
          or (holdfast_possibly_lost_writes_total > 0 or holdfast_failovers_lossy_total > 0)
          and time() - process_start_time_seconds < 3600
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: acknowledged writes may have been lost"
          description: >-
            Run `holdfast failovers` to see what is missing. Keep the old master's data directory until you know
            whether the writes matter.
          runbook: "troubleshooting.md in the manual, section HoldfastPossiblyLostWrites"

      - alert: HoldfastRedisRefuses
        # With min-replicas-to-write, every new master briefly answers NOREPLICAS, and the gauge stays 1 for a minute.
        expr: holdfast_master_refuses > 0 unless changes(holdfast_failovers_total[2m]) > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: the Redis master is rejecting commands"
          description: >-
            `holdfast status` shows the error and the node. OOM: raise maxmemory. MISCONF: free disk space, or run
            `holdfast switchover`. NOREPLICAS: restore a replica. BUSY: run SCRIPT KILL.
          runbook: "troubleshooting.md in the manual, section HoldfastRedisRefuses"

      - alert: HoldfastDatabaseRefused
        expr: holdfast_databases_refused > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }}: Redis rejects a configured database"
          description: >-
            Commands in that database fail. On the master, check `databases` in redis.conf and that the ACL user has
            +select.
          runbook: "troubleshooting.md in the manual, section HoldfastDatabaseRefused"

      - alert: HoldfastCertificateExpires
        expr: (holdfast_certificate_expiry_timestamp_seconds - time()) / 86400 < 14
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }}: the certificate of {{ $labels.certificate }}
            {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ printf "%.1f" $value }} days{{ end }}
          description: >-
            New TLS connections fail with an expired certificate, including those after a failover. Renew it; `holdfast
            doctor` shows how to load the new one.
          runbook: "troubleshooting.md in the manual, section HoldfastCertificateExpires"

      - alert: HoldfastPasswordsGuessed
        expr: rate(holdfast_wrong_passwords_total[5m]) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: repeated authentication failures"
          description: >-
            An app has an outdated password, or someone is guessing. `holdfast events --kind password-refused` names
            the process or listener.
          runbook: "troubleshooting.md in the manual, section HoldfastPasswordsGuessed"

      - alert: HoldfastSlow
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(holdfast_request_duration_seconds_bucket{class!="pinned"}[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: p99 Redis latency is above 100 ms"
          description: >-
            Run `holdfast top` on the host and SLOWLOG GET on the master. If no command is slow, test the network with
            `redis-cli --latency`. If only writes are slow, check the replicas too.
          runbook: "troubleshooting.md in the manual, section HoldfastSlow"

      - alert: HoldfastLoginSpike
        expr: rate(holdfast_logins_total{outcome="fail"}[5m]) > 1 and rate(holdfast_logins_total{outcome="fail"}[5m]) > 5 * avg_over_time(rate(holdfast_logins_total{outcome="fail"}[5m])[1d:5m] offset 5m)
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: failed logins are far above normal"
          description: >-
            Run `holdfast sessions stats --failed YYYY-MM-DD` with today's UTC date to list the users and addresses
            with the most failures.
          runbook: "troubleshooting.md in the manual, section HoldfastLoginSpike"

      - alert: HoldfastKeysWithoutTTL
        expr: holdfast_keys_without_ttl > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: some session keys never expire"
          description: >-
            These keys slowly fill Redis. Count them with `holdfast sessions sweep`, and add `--repair` to give them a
            TTL.
          runbook: "troubleshooting.md in the manual, section HoldfastKeysWithoutTTL"

      - alert: HoldfastClientsNearLimit
        expr: holdfast_clients > 0.8 * holdfast_clients_limit or holdfast_in_flight > 0.8 * holdfast_in_flight_limit
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: clients or in-flight commands exceed 80% of their limit"
          description: >-
            At the limit, Holdfast rejects new clients or replies OVERLOADED. Find the app with `holdfast clients`, or
            raise limits.clients or limits.inFlightTotal.
          runbook: "troubleshooting.md in the manual, section HoldfastClientsNearLimit"

      - alert: HoldfastClientsRefused
        expr: rate(holdfast_denied_total[5m]) + rate(holdfast_refused_clients_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: an access rule or limit is rejecting clients"
          description: >-
            `holdfast events --kind access-refused` and `holdfast events --kind client-refused` name the process and
            the rule or limit.
          runbook: "troubleshooting.md in the manual, section HoldfastClientsRefused"

      - alert: HoldfastTrouble
        expr: holdfast_trouble{part!="durability.replicas", part!="slow-node"} > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.part }} is degraded"
          description: >-
            Requests are still served. Run `holdfast doctor` for the cause and the fix.
          runbook: "troubleshooting.md in the manual, section HoldfastTrouble"

      - alert: HoldfastEventsDropped
        expr: increase(holdfast_journal_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: log events were dropped"
          description: >-
            The journal could not keep up. Check systemd-journald and its disk. `holdfast events` still has the last
            1,000 events.
          runbook: "troubleshooting.md in the manual, section HoldfastEventsDropped"

      - alert: HoldfastSettingsRefused
        expr: holdfast_settings_taken == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }}: the configuration file was rejected"
          description: >-
            The previous settings stay in effect, but a restart would fail. Fix the errors that `holdfast config
            check` lists, then run `holdfast reload`.
          runbook: "troubleshooting.md in the manual, section HoldfastSettingsRefused"
