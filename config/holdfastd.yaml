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

  # The next four settings and the durability section are the recommended setup, which
  # `holdfast init` writes. All are off by default. They go with a server timeout of 5000, as in
  # sentinel.conf.example. `holdfast doctor` checks the permissions that they need.

  # Replace a crashed master without waiting for the servers' timeout, and likewise one that has
  # restarted with older data or cannot save to disk.
  #fastFailover: true

  # With Sentinel, connect the replicas to a new master about a second sooner.
  #repointReplicas: true

  # Replace a master whose host has been silent for this long. A network outage of that length
  # then causes a failover too. Use the same value on every host.
  #hostLossMilliseconds: 600

  # Do not retry a read that may have caused the master to hang, because it would block the next
  # master too.
  #slowReads: fail

  # Stop serving native sessions from a master that no other server has confirmed for this long,
  # because it may lack recent logouts.
  #sessionLeaseMilliseconds: 5000

  # Stop waiting for a slow replica, and switch over from a slow master. Use the same value on
  # every host.
  #avoidSlowNodes: true

  # Close the connection of a subscriber that may have missed messages, so that it notices.
  #onLostSubscription: close

durability:
  # Acknowledge a write only when the replicas have it. Use this with two replicas per master.
  #mode: replicated
  # Keep accepting writes after the loss of a node. The default, all, counts dead replicas too.
  #replicas: in-sync
  # Wait for stalled replicas as long as for a failover.
  #timeoutMilliseconds: 15000
  # Retry the writes that a new master lacks, and run none twice.
  #exactlyOnce: true

metrics:
  # Serve Prometheus metrics and the status page. Off by default.
  #listen: 127.0.0.1:9736
