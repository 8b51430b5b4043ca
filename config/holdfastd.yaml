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

  # Replace a crashed master without waiting for down-after-milliseconds. The default is false.
  # Also set down-after-milliseconds to 5000, and read guides/fast-failover.md in the manual first.
  #fastFailover: true

  # Shorten fast failovers and switchovers by about a second if Redis has min-replicas-to-write, as
  # in redis.conf.example. An ACL user needs +replicaof. The default is false.
  #repointReplicas: true

durability:
  # Acknowledge a write only when the replicas have it. The default is async.
  #mode: replicated
  # Keep accepting writes after the loss of a node. The default, all, counts dead replicas too.
  #replicas: in-sync

metrics:
  # Serve Prometheus metrics and the status page. Off by default.
  #listen: 127.0.0.1:9736
