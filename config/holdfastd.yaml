# Configuration for holdfastd, a Sentinel-aware high-availability proxy for Redis.
#
# Only sentinel.addresses and sentinel.master are required. Commented lines are examples.
# For Redis Cluster, set cluster.addresses instead; see guides/cluster.md in the manual.
#
#   All settings:       man holdfastd.yaml
#   Check this file:    holdfast config check
#   Apply changes:      systemctl reload holdfastd (it reports the settings that need a restart)

sentinel:
  # List at least two sentinels. Holdfast discovers the rest.
  #addresses: [10.0.0.1:26379, 10.0.0.2:26379, 10.0.0.3:26379]

  # The NAME in the `sentinel monitor NAME ...` line of sentinel.conf.
  #master: mymaster

  # Passwords are always read from files. Omit these if the sentinels require none.
  #username: holdfast
  #passwordFile: /etc/holdfast/sentinel-password

redis:
  # For managed Redis or a single server, set this instead of the sentinel section.
  #address: 127.0.0.1:6379

  # Omit username to log in as the default user.
  #username: holdfast
  #passwordFile: /etc/holdfast/redis-password

  # TLS to Redis. TLS to the sentinels has the same keys under sentinel.
  tls:
    #enabled: true
    #caFile: /etc/holdfast/ca.pem

failover:
  # How long a request waits for a new master. Keep it above Sentinel's down-after-milliseconds
  # plus 3 seconds, and below your web server's timeout. The default is 15000.
  #waitMilliseconds: 15000

  # Fast failover, in-sync durability and exactly-once writes need no setting. They go with a
  # server timeout of 5000, as in sentinel.conf.example. `holdfast doctor` checks their permissions.

  # Replace a master whose host has been silent for this long. A network outage of that length
  # then causes a failover too, in which clients that bypass Holdfast lose writes. Use the same
  # value on every host.
  #hostLossMilliseconds: 600

  # Do not retry a read that may have caused the master to hang, because it would block the next
  # master too.
  #slowReads: fail

  # Stop waiting for a slow replica, and switch over from a slow master. Use the same value on
  # every host.
  #avoidSlowNodes: true

metrics:
  # Serve Prometheus metrics and the status page. Off by default.
  #listen: 127.0.0.1:9736
