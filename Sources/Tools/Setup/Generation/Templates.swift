// SPDX-License-Identifier: Apache-2.0
import Doctor

/// The source of both the example files and those of `holdfast generate`. After a change, run
/// `GenerationTests` with `HOLDFAST_UPDATE_DOCS=1` to rewrite the examples.
enum Templates {
  static let node = """
    # Redis as a session store. Use the same file on every node, because any of them can become the master. Tested with
    # Redis 7.0.

    # -- Network

    # Sentinels, other nodes and web hosts must reach this port. Never expose it to the internet.
    port 6379
    bind 0.0.0.0
    protected-mode no

    \(supervision)

    # Detect connections from dead hosts (seconds).
    tcp-keepalive 60

    # Never close idle clients: holdfastd keeps connections open and checks them itself.
    timeout 0

    # Allow for all web hosts, replicas and sentinels. See "Many hosts" in guides/redis-setup.md in the Holdfast manual.
    maxclients 10000

    # -- Replication

    # On replicas only. Sentinel rewrites this line after a failover.
    #replicaof 10.0.0.1 6379

    # Reject writes (NOREPLICAS, which holdfastd retries) unless a replica has responded in the last 10 seconds. An
    # isolated master then loses at most 10 seconds of writes, but writes also stop when the last replica fails, so set
    # it to 0 with one replica. After a failover, writes wait until a replica follows the new master, which
    # failover.repointReplicas speeds up. Before Redis 6.2.7, scripts and SESSION.* ignore this setting.
    min-replicas-to-write 1
    min-replicas-max-lag 10

    # A reconnecting replica needs a full resync if it missed more than this. Allow for about 60 seconds of writes. Keep
    # the backlog for an hour after the last replica disconnects.
    repl-backlog-size 64mb
    repl-backlog-ttl 3600

    # Start a full resync after 2 seconds, without a temporary file. The delay lets holdfastd stop a restarted master before
    # its replicas copy older data. Redis counts whole clock seconds, so 1 can mean no delay.
    repl-diskless-sync yes
    repl-diskless-sync-delay 2
    repl-diskless-load on-empty-db

    # Close a silent replication link (seconds). Keep it above repl-ping-replica-period, which is 10.
    repl-timeout 60

    # Hard limit, soft limit, and seconds at the soft limit. Normal clients have none, because apps share connections.
    # Keep the replica limit above repl-backlog-size, or slow replicas will need full resyncs.
    client-output-buffer-limit normal 0 0 0
    client-output-buffer-limit replica 256mb 64mb 60
    client-output-buffer-limit pubsub 32mb 8mb 60

    # -- Memory

    # Use about 60% of RAM to leave room for forks, and set vm.overcommit_memory=1.
    maxmemory 2gb

    # When memory is full, noeviction rejects new logins but keeps existing sessions; alert at 80%. volatile-ttl keeps
    # logins working, but evicts locks and tombstones first, which breaks locking and logout. Never use allkeys-*.
    maxmemory-policy noeviction

    \(memoryTuning)

    # -- Persistence

    # WARNING: without persistence, a master that restarts before Sentinel notices comes back empty, and its replicas copy
    # the empty dataset. Either keep persistence on, or disable automatic restarts (Restart=no) and set
    # master-reboot-down-after-period on the sentinels.

    # The data directory. Debian's unit lets Redis write here.
    dir /var/lib/redis

    # With everysec, a host crash loses about a second of writes. `always` is much slower; `no` can lose about 30 seconds.
    appendonly yes
    appendfsync everysec

    # Skip fsync during rewrites. This avoids pauses on slow disks, but a power failure at that time loses more.
    no-appendfsync-on-rewrite yes

    # Snapshots are useful for backups, but each one forks. Disable them with `save ""`.
    save 3600 1 300 10000

    # Keep accepting writes if a snapshot fails. Monitor rdb_last_bgsave_status instead.
    stop-writes-on-bgsave-error no

    \(usersAndTLS)

    # -- Diagnostics

    # Keep the last 256 commands that took more than 10 ms (the value is in microseconds).
    slowlog-log-slower-than 10000
    slowlog-max-len 256

    # Record delays above 100 ms, such as forks and disk stalls, for LATENCY DOCTOR.
    latency-monitor-threshold 100
    """

  private static let supervision = """
    # Tell systemd when the server is ready. The units of Redis' own packages wait for that, but do not turn it on.
    supervised auto
    """

  static let memoryTuning = """
    # Free memory in the background. Otherwise removing a large key blocks every client, and can cause a failover.
    \(Doctor.lazyFreeParameters.map { "\($0) yes" }.joined(separator: "\n"))

    # Store native sessions and user indexes compactly, which roughly halves their memory use. Redis 7.0 also calls these
    # settings *-listpack-value.
    \(Doctor.compactValueLimits.map { "\($0.parameter) \($0.bytes)" }.joined(separator: "\n"))
    """

  static let usersAndTLS = """
    # -- Users

    # These users must be enabled, with your own passwords, before other hosts can reach Redis. ACLs are not replicated, so
    # repeat them on every node. To avoid clear-text passwords, use #SHA256 instead of >PASSWORD in an aclfile.

    # holdfastd's user (redis.username, redis.passwordFile). Safe failovers need role and client|kill, and `holdfast doctor`
    # needs acl|dryrun. Dangerous commands such as FLUSHALL are denied, even to scripts. With Sentinel, so is publishing to
    # __sentinel__:hello, where a client could announce a false master.
    # Failovers and switchovers use replicaof, client|pause and client|unpause. Add +config|rewrite to let a switchover
    # save the old master's new role. Only failover.hostLossMilliseconds needs client|list.
    # Add each command of commands.allow, such as +flushdb, and +config|set for commands.keyspaceEvents.
    # Redis 6.2 rejects a rule in parentheses. Replace it with allchannels on a cluster. With Sentinel, replace it with
    # &PATTERN for each exact pattern that apps pass to PSUBSCRIBE, such as &/1.celery.pidbox or &__keyevent@*__:expired.
    #user holdfast on >CHANGE-ME \(Doctor.nodeRules(for: Feature.allCases, in: .sentinel))

    # For the sentinels (`sentinel auth-user`). Only Valkey's coordinated failover needs the last three rules.
    #user sentinel on >CHANGE-ME allchannels +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info +client|setname +client|kill +script|kill +failover +client|pause +client|unpause

    # For replication. Set masteruser and masterauth on every node, including the master.
    #user replica on >CHANGE-ME +psync +replconf +ping
    #masteruser replica
    #masterauth CHANGE-ME

    # For operators. Once `default` is off, only this user can run ACL SETUSER and CONFIG SET.
    #user admin on >CHANGE-ME ~* &* +@all

    # Disable the default user last. See guides/rotation.md in the Holdfast manual for the order.
    # Keep its permissions: without them, most versions skip the transactions in the append-only file at a restart.
    #user default off ~* &* +@all

    # -- TLS

    # tls-replication encrypts replication and announces the TLS port to Sentinel. Set redis.tls in holdfastd.yaml too.
    #port 0
    #tls-port 6379
    #tls-replication yes
    #tls-cert-file /etc/redis/redis.pem
    #tls-key-file /etc/redis/redis.key
    #tls-ca-cert-file /etc/redis/ca.pem
    """

  static let sentinel = """
    # Redis Sentinel for a session store. Run at least three sentinels on separate hosts, preferably not all of them Redis
    # hosts. Sentinel rewrites this file, so the file and its directory must be writable. Never copy it once a
    # sentinel has used it, because it then contains that sentinel's ID. Tested with Redis 7.0.

    # Other sentinels and web hosts must reach this port. Never expose it to the internet.
    port 26379
    bind 0.0.0.0
    protected-mode no

    \(supervision)

    # A writable working directory.
    dir /var/lib/redis

    # The master's name (sentinel.master in holdfastd.yaml), its address, and the quorum: how many sentinels must mark it
    # as down. Use 2 with three sentinels. A failover also needs a majority of all sentinels, so run an odd number.
    sentinel monitor mymaster 10.0.0.1 6379 2

    # How long the master may be unresponsive before it is marked as down. With the settings that `holdfast init` writes,
    # only a hung process waits for this timer; Holdfast detects a crash or a lost host sooner. The default of 30000 outlasts
    # Holdfast's 15-second wait. Below 3000, fast failover has no effect, and a slow command can cause a failover.
    sentinel down-after-milliseconds mymaster \(ServerTimeout.recommendedMilliseconds)

    # How long a failover may take. Sentinel waits twice this long before retrying, which is six minutes by default. Keep
    # it at least three times down-after-milliseconds, and longer than a replica takes to load its data.
    sentinel failover-timeout mymaster 15000

    # How many replicas resync with the new master at a time. More is faster, but puts more load on the master.
    sentinel parallel-syncs mymaster 1

    # Fail over when the master has restarted, because it may have lost its data (Redis 7.0 or later; 0 disables it). See
    # the persistence warning in redis.conf.example.
    sentinel master-reboot-down-after-period mymaster 1000

    # Use host names if addresses change or TLS certificates contain names. Set both on every sentinel, and
    # replica-announce-ip NAME on every node. A DNS failure delays failovers, so prefer IP addresses or /etc/hosts.
    #sentinel resolve-hostnames yes
    #sentinel announce-hostnames yes

    # The address that other sentinels should use, if this one is behind NAT or in a container.
    #sentinel announce-ip 203.0.113.10
    #sentinel announce-port 26379

    # Credentials for all Redis nodes; see redis.conf.example. Restrict this file to owner redis and mode 0640.
    #sentinel auth-user mymaster sentinel
    #sentinel auth-pass mymaster CHANGE-ME

    # Use the same credentials on every sentinel. The user holdfast (sentinel.username, sentinel.passwordFile) is
    # read-only, except for +sentinel|failover, which fast failover, `holdfast switchover` and `holdfast drill` need,
    # and +sentinel|set, which switchovers and failover.avoidSlowNodes need.
    #requirepass CHANGE-ME-TOO
    #user holdfast on >CHANGE-ME-AS-WELL \(Doctor.sentinelRules(for: Feature.allCases))

    # Credentials for logging in to the other sentinels.
    #sentinel sentinel-user default
    #sentinel sentinel-pass CHANGE-ME-TOO

    # Do not allow clients to change script paths.
    sentinel deny-scripts-reconfig yes

    # TLS for clients (tls-port), and to Redis and other sentinels (tls-replication). `port 0` closes the unencrypted
    # port. Set sentinel.tls and redis.tls in holdfastd.yaml too.
    #port 0
    #tls-port 26379
    #tls-replication yes
    #tls-cert-file /etc/redis/sentinel.pem
    #tls-key-file /etc/redis/sentinel.key
    #tls-ca-cert-file /etc/redis/ca.pem
    """

  static let clusterNode = """
    # A Redis Cluster or Valkey Cluster node as a session store. Use the same file on nine nodes, keep the nodes of each
    # shard on different hosts, and join them with:
    #   redis-cli --cluster create HOST:6379 ... --cluster-replicas 2
    # Six nodes with one replica per master also fail over, but writes are unprotected while a shard lacks a node.
    # The memory, user and TLS sections of redis.conf.example apply here too.

    # Web hosts must reach this port. Other nodes also need the bus port, which is 10000 higher. Never expose either one to
    # the internet.
    port 6379
    bind 0.0.0.0
    protected-mode no

    \(supervision)

    cluster-enabled yes

    # The data directory. Nodes on one host each need their own directory and port.
    dir /var/lib/redis

    # The node's identity and its view of the cluster. Redis rewrites this file, so keep it on a writable, persistent disk.
    cluster-config-file nodes.conf

    # How long a master may be unresponsive before a failover (milliseconds). A failover takes up to twice this long, and
    # holdfastd's requests wait 15 seconds (failover.waitMilliseconds), so the default of 15000 is too long. With the
    # settings that `holdfast init` writes, only a hung process waits for this timer.
    cluster-node-timeout \(ServerTimeout.recommendedMilliseconds)

    # Keep serving the other shards while one has no master.
    cluster-require-full-coverage no

    # Keep each replica in its shard. Otherwise one can move to a master that was just promoted, and leave its own shard
    # without a spare.
    cluster-allow-replica-migration no

    # WARNING: without persistence, a master that restarts before the failover comes back empty, and its replicas copy the
    # empty dataset. Either keep persistence on, or disable automatic restarts (Restart=no).
    appendonly yes
    appendfsync everysec

    # A reconnecting replica needs a full resync if it missed more than this. Allow for about 60 seconds of writes.
    repl-backlog-size 64mb

    # Eviction would remove locks and tombstones.
    maxmemory 2gb
    maxmemory-policy noeviction

    # With ACLs, add these rules to holdfastd's user. Fast failover and switchover need cluster|failover.
    #   \(clusterRules)
    # Valkey's atomic slot migration writes the keys as the replication user, so add these rules to that user. On Valkey 9,
    # +cluster|syncslots can replace +cluster, but older servers do not start with that rule.
    #   \(slotMigrationRules)

    # With TLS, also encrypt the bus.
    #tls-cluster yes
    """

  static let clusterRules = """
    +asking +cluster|info +cluster|myid +cluster|nodes +cluster|slots +cluster|countkeysinslot +cluster|failover
    """

  static let slotMigrationRules = "~* +@write +@transaction +select +cluster -flushall -flushdb"

  static let guardDropIn = """
    # Guards a Redis node's starts and stops; see guides/guard.md in the manual.
    # Install as /etc/systemd/system/redis-server.service.d/redis-guard.conf

    [Unit]
    # Units stop in reverse order, so the handover still has the network and this host's sentinel.
    Wants=network-online.target
    After=network-online.target redis-sentinel.service valkey-sentinel.service

    [Service]
    ExecStartPre=/usr/bin/holdfast guard start /etc/redis/redis.conf --config /etc/redis/holdfast.yaml
    # Some packages' units have a command that would stop Redis before the handover.
    ExecStop=
    ExecStop=-/usr/bin/holdfast guard stop /etc/redis/redis.conf --config /etc/redis/holdfast.yaml
    # Redis ignores SIGTERM while it writes its append-only file after a full resync, and systemd sends only one.
    # SIGCONT wakes a frozen node. The prefix "+" lifts Debian's sandbox, which forbids a shell.
    ExecStop=-+/usr/bin/timeout 1h sh -c 'while kill $$MAINPID && kill -CONT $$MAINPID; do sleep 0.5; done 2>/dev/null'
    # A former master waits for as long as a replica may have newer data.
    TimeoutStartSec=infinity

    # Debian's sandbox would keep the guard from running, from listing this host's addresses and from starting threads.
    ExecPaths=/usr/bin/holdfast
    RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
    SystemCallFilter=~setpriority:0
    """
}
