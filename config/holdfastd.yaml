# Configuration of holdfastd, the daemon that keeps web sessions reachable while Redis moves.
#
# Every key is here. Commented lines show the default, or an example where there is none; what each is counted in
# stands in brackets. Two keys must be set: sentinel.addresses and sentinel.master (or redis.address alone).
# What is seldom set stands at the end, under `advanced`.
#
#   Check it:            holdfastd --config FILE --check-config
#   Override a key:      HOLDFAST_ and its path in capitals: HOLDFAST_SENTINEL_CONNECT_TIMEOUT_MILLISECONDS=800;
#                        lists with commas: HOLDFAST_SENTINEL_ADDRESSES=10.0.0.1:26379,10.0.0.2:26379
#   Which one counts:    command line, then environment, then this file, then the default
#   Secrets:             in files of their own, named by passwordFile, or as credentials of the service manager
#                        (/etc/credstore/redis-password, sentinel-password, tls-ca, tls-cert, tls-key), which are
#                        used where the key is left out. Never in this file, in a variable or on a command line.
#   Times:               in the unit that stands in brackets, or with ms, s, m, h or d, as in 15s, 1.5s or 1h30m
#   Sizes:               bytes, or a number with KiB, MiB or GiB
#   Addresses:           host, host:port or a URL without a password: redis://, rediss://, redis+sentinel://a,b/NAME
#   Quotes:              needed for an IPv6 address, "[::1]:6379", and for a value that ends with a colon, "shop:"

# The socket that apps connect to.
listen:
  # [path, at most 107 bytes; default /run/holdfast/holdfast.sock] Change it when several daemons run on one host.
  # Ignored where systemd hands over the socket (holdfastd.socket): then change ListenStream= there.
  #path: /run/holdfast/holdfast.sock

  # [octal permission bits; default 0660] Who may connect. 0666 lets every local user reach the sessions: don't.
  #mode: 0660

  # [group name or number; no default: the daemon's own group] Put the app's user into this group.
  #group: holdfast-clients

  # [path; no default: none is asked for] A file with a password that clients must give (AUTH), besides being allowed to
  # connect. Administrators need none for HOLDFAST.* commands. Read again when it changes.
  #passwordFile: /etc/holdfast/socket-password

# A listener on the loopback, for clients that cannot use a Unix-domain socket, such as Java's Jedis. Off by default:
# any local user can reach it. Holdfast cannot know which processes its clients are, so access.rules and the end of a
# dead process' locks do not work there.
tcp:
  # [loopback address with port; no default: nowhere] Where it listens. Taken by another, it is an error at the start.
  # systemd may hold it (ListenStream= with the same address in holdfastd.socket), so that clients wait while the daemon
  # restarts.
  #address: 127.0.0.1:6390

  # [path; no default] A file with the password that its clients must give (AUTH, or HELLO with AUTH); needed with
  # address. Read again when it changes.
  #passwordFile: /etc/holdfast/tcp-password

  # [true or false; default false] Whether its clients speak TLS, where their libraries insist.
  #tls: false

  # [path, PEM; no default] The certificate chain that they are shown; needed with tls. Read again when it changes.
  #certificateFile: /etc/holdfast/tcp.pem

  # [path, PEM; no default] The key of certificateFile; needed with tls.
  #keyFile: /etc/holdfast/tcp.key

# Redis Sentinel, which names the master.
sentinel:
  # [list of host:port or "[v6]:port"; no default] All sentinels, or at least two: others are discovered, those given
  # here are never forgotten.
  #addresses: [10.0.0.1:26379, 10.0.0.2:26379, 10.0.0.3:26379]

  # [word; no default] The NAME in `sentinel monitor NAME ...` of sentinel.conf.
  #master: mymaster

  # [word; no default: the default user] An ACL user at the sentinels (Redis 6.2 on); needs passwordFile.
  #username: holdfast

  # [path; no default: no password, or the credential sentinel-password] A file with the sentinels' password alone;
  # one line end after it is ignored. Read again when it changes.
  #passwordFile: /etc/holdfast/sentinel-password

  # TLS to the sentinels, which have a configuration of their own, apart from Redis'. The files are read again when they
  # change: new connections use the new ones; where these cannot be used, those of before, and the log says so.
  tls:
    # [true or false; default false] Set it where the sentinels have tls-port.
    #enabled: false

    # [path, PEM; no default: the system's authorities, or the credential tls-ca] The authority of your certificates.
    #caFile: /etc/holdfast/ca.pem

    # [path, PEM; no default: none, or the credential tls-cert] A certificate to show, where tls-auth-clients asks.
    #certificateFile: /etc/holdfast/client.pem

    # [path, PEM; no default: none, or the credential tls-key] The key of certificateFile.
    #keyFile: /etc/holdfast/client.key

    # [host name; no default: the host connected to] The name in the certificates, where sentinels are given by address.
    #serverName: sentinel.example.net

    # [full, ca or none; default full] full checks the chain and the name; ca the chain alone; none nothing, so that
    # anyone in between can read and change the traffic: for tests.
    #verify: full

# Redis itself.
redis:
  # [host:port or "[v6]:port"; no default] One Redis without Sentinel: a single server, a managed service or a Kubernetes
  # service. Holdfast follows the address when it moves (guide/managed.md). Excludes sentinel.addresses.
  #address: 127.0.0.1:6379

  # [number; default 0] The database of connections that send no SELECT. Redis must have it (databases in redis.conf),
  # and an ACL user needs +select for any but the first. Most drivers send no SELECT for database 0.
  #database: 0

  # [word; no default: the default user] An ACL user at Redis; needs passwordFile. redis.conf.example has its rules.
  #username: holdfast

  # [path; no default: no password, or the credential redis-password] A file with Redis' password alone; one line end
  # after it is ignored. Read again when it changes.
  #passwordFile: /etc/holdfast/redis-password

  # TLS to Redis. The files are read again as those of sentinel.tls are.
  tls:
    # [true or false; default false] Set it where Redis has tls-port, and sentinel announces that port (tls-replication
    # yes).
    #enabled: false

    # [path, PEM; no default: the system's authorities, or the credential tls-ca] The authority of your certificates.
    #caFile: /etc/holdfast/ca.pem

    # [path, PEM; no default: none, or the credential tls-cert] A certificate to show, where tls-auth-clients asks.
    #certificateFile: /etc/holdfast/client.pem

    # [path, PEM; no default: none, or the credential tls-key] The key of certificateFile.
    #keyFile: /etc/holdfast/client.key

    # [host name; no default: the host connected to] The name in the certificates. Sentinel names nodes by address, so
    # certificates without addresses need this (or `resolve-hostnames yes` at the sentinels).
    #serverName: redis.example.net

    # [full, ca or none; default full] As for the sentinels.
    #verify: full

  # [milliseconds; default 5000] How long a reply may take before the connection is given up. Not for blocking
  # commands, which name their own time. Keep it above your slowest command, or commands fail that would have worked.
  #commandTimeoutMilliseconds: 5000

# Connections to the master. With the defaults a host has 4 spares, 2 for each database and protocol version (RESP2,
# RESP3) in use, and 1 that watches: 7 to 13 with one or two databases, while clients hold no more than the spares.
pool:
  # [event loops; default 1] One serves tens of thousands of requests a second. Raise it, up to the number of cores,
  # when the daemon's thread is at 100 % CPU; connections and limits are per shard.
  #shards: 1

  # [connections; default 64] The most that single clients may hold at a time. Others wait for
  # failover.waitMilliseconds, then get OVERLOADED. Raise it with the number of subscribers; Redis' maxclients must hold
  # it for all hosts together.
  #leasedPerShard: 64

# What happens while there is no master.
failover:
  # [milliseconds; default 15000] How long a request waits for the new master before it fails with NOMASTER. Longer
  # than your failovers take (down-after-milliseconds plus about 3 s); shorter than the web server's own limit.
  # 0: never wait.
  #waitMilliseconds: 15000

  # [never or refused; default never] Whether Sentinel is told not to wait for a master that is certainly dead. refused:
  # once its host refuses connections and the sentinels have lost it too, one of them is told SENTINEL FAILOVER. Then a
  # crash costs half a second, where down-after-milliseconds is 3000 or more. Needs +sentinel|failover where sentinels
  # have users. Before you stop Redis on purpose: holdfast maintenance 10m. See Sources/Documentation/guides/fast-failover.md.
  #hasten: never

  # [wait or fail; default fail] What requests do while no failover can come: too few sentinels are alive, no replica
  # can be promoted, or the failover was given up. fail: NOMASTER at once, with that reason. wait: as long as for any
  # failover. Where sentinels cannot be reached nobody knows, and requests wait.
  #hopeless: fail

# When a write is acknowledged. A connection may choose otherwise with HOLDFAST.DURABILITY. Locks follow the setting
# durability.mode alone.
durability:
  # [async or replicated; default async] async: when the master has executed it. replicated: when replicas have it too;
  # one that cannot be confirmed in time answers UNREPLICATED.
  #mode: async

  # [all, or a number; default all] Replicas that must have a write. All means every one with a priority above 0: with
  # fewer, Sentinel may promote one that lacks it.
  #replicas: all

  # [milliseconds; default 1000] How long replicas may take before the write answers UNREPLICATED. After a planned
  # failover this begins once they follow the new master.
  #timeoutMilliseconds: 1000

# Native sessions: the SESSION.* commands.
sessions:
  # [number; default 1] Database where they live, whatever a connection selected. Redis must have it.
  #database: 1

  # [word; no default: nothing] What all their keys begin with.
  #prefix: shop_

  # [seconds; default 7200] How long a session lives without being used, where CREATE does not say (IDLE).
  #idleSeconds: 7200

  # [seconds; default 86400] How long it lives at most (ABSOLUTE).
  #absoluteSeconds: 86400

  # [list of paths, at most 8; no default] Files with keys, 64 hexadecimal digits each (openssl rand -hex 32), for the
  # data of sessions in Redis, so that neither a dump nor MONITOR shows them. The first one writes, all of them read;
  # with the word plain before them none writes yet. guide/rotation.md says how a key is introduced and replaced. Read
  # again by a reload.
  #encryptionKeyFiles: [/etc/holdfast/session-key]

  # [bytes; default 512KiB] The largest data of one session, before compression.
  #dataBytes: 512KiB

  # [milliseconds; default 10000] How long a lock is held where its taker does not say (TTL).
  #lockMilliseconds: 10000

  # [sessions; default 1000] How many a user may have. For a new one those end whose ABSOLUTE time is over first.
  # CREATE and REGENERATE may set less (LIMIT).
  #perUserMax: 1000

# Locks that frameworks' session drivers take by themselves, with SET NX PX, such as phpredis'
# redis.session.locking_enabled.
locks:
  # [list; no default: none] What their keys begin with, such as PHPREDIS_SESSION (of PHPREDIS_SESSION:id_LOCK). Then
  # the lock of a process that dies is freed at once, where it would block its user until it expires.
  #prefixes: []

  # [process or connection; default process] What such a lock ends with. connection: for php-fpm with a connection a
  # request, where a worker serves one request after the other.
  #scope: process

  # [milliseconds; default 0] How long a refused one is asked for again, in the order they came, before the driver hears
  # of it. phpredis gives up after 22 ms with Debian's defaults. 0: it hears at once.
  #holdMilliseconds: 0

# Mistakes of drivers that Holdfast repairs, for keys with these prefixes. Off by default: a repaired command does
# something else than it says.
repairs:
  # [list; no default: none] Keys whose SET gets a time where it has none: a session without one lives for ever. SET
  # with NX, XX or GET is left alone. A prefix with a colon wants quotes: ["sess:"].
  #ttlPrefixes: []

  # [seconds; default 7200] The time that such a key gets.
  #ttlSeconds: 7200

  # [list; no default: none] Keys that a late write must not bring back after DEL or UNLINK: a slow request would write
  # a session that was logged out meanwhile. Such a SET, SETEX, PSETEX, HSET or HMSET is answered as if done. The mark
  # is a key of its own, holdfast:deleted:KEY, so that it holds for all hosts. Only for keys that are never used again
  # after DEL.
  #tombstonePrefixes: []

  # [seconds; default 30] How long late writes are ignored: longer than your slowest request.
  #tombstoneSeconds: 30

# Bounds on what clients may take. Global ones are split over the shards.
limits:
  # [connections; default 10000] App connections at a time. Each needs a file descriptor (LimitNOFILE= of the unit).
  # Those that have given no password make room first; operators' commands are answered beyond it.
  #clients: 10000

  # [bytes; default 64MiB] One request. Redis itself refuses values above 512 MiB. Lower it where sessions are small.
  #requestBytes: 64MiB

  # [bytes; default 128MiB] All clients' unanswered requests: the memory that a failover may cost (MemoryMax= of the
  # unit). Each shard has a part of it, and room for one request in any case.
  #inFlightBytesTotal: 128MiB

  # [bytes; default 128MiB] Replies that all clients together have not read; beyond it the one that holds most is cut
  # off.
  #outputBytesTotal: 128MiB

# Which commands are open.
commands:
  # [list of command names; default []] Dangerous commands are refused (FLUSHALL, CONFIG SET, MONITOR, ...); those named
  # here are let through, for a test rig or an app that needs them. Subcommands with a bar: CONFIG|SET. SCRIPT|KILL and
  # FUNCTION|KILL reach a Redis that a script keeps busy.
  #open: []

  # [true or false; default false] Whether apps may send CONFIG SET notify-keyspace-events, as Spring Session does when
  # it starts. Each new master is told what was set. Better: set it in redis.conf, on every node.
  #keyspaceEvents: false

# Who may do what, by the user and group of the connecting process. Who may connect at all is the socket's group's
# affair.
access:
  # [group name; default holdfast-admin] Its members may administer (HOLDFAST.* commands, the command holdfast), besides
  # root and the daemon's own user. A group that does not exist has no members.
  #adminGroup: holdfast-admin

  # [list of rules; no default: none] What clients of some users may do; the first rule that fits counts, and clients
  # that no rule names may use all but administration. Each is one text of words NAME=VALUE+VALUE:
  #   uid, gid      users and groups, by name or number; one of them is needed
  #   allow         read, write, session (SESSION.*), admin; default read+write+session
  #   commands      single commands besides, such as EVAL or CLIENT|LIST; keys and databases hold for them too
  #   keys          what plain commands' keys must begin with, also an attached key's; commands without keys are then
  #                 refused unless listed in commands, unknown ones always; of a script only the declared keys are seen
  #   databases     which may be selected, and reached by MOVE, COPY and SWAPDB
  #   connections   how many at a time; requests and bytes: unanswered ones of one connection
  #rules: ["uid=www-data allow=read+session connections=200", "gid=reporting allow=read keys=stats: databases=1"]

# Figures for Prometheus, as HOLDFAST.METRICS gives them.
metrics:
  # [address with port, or path of a socket; no default: nowhere] Where GET /metrics is answered. An address that other
  # hosts can reach needs the three keys below.
  # Then Redis is asked for the count of sessions every 15 s, and scanned for keys without expiry once an hour. Where
  # it is taken by another, sessions are served all the same, and it is tried again every 3 s.
  #listen: 127.0.0.1:9736

  # [path; no default: none is asked for] A file with the password of who asks, by basic_auth (any user) or as a bearer
  # token. Read again when it changes.
  #passwordFile: /etc/holdfast/metrics-password

  # [path, PEM; no default: plain HTTP] The certificate chain that they are shown. Read again when it changes.
  #certificateFile: /etc/holdfast/metrics.pem

  # [path, PEM; no default] The key of certificateFile.
  #keyFile: /etc/holdfast/metrics.key

  # [true or false; default false] Export holdfast_links and holdfast_locks_total with the label values of release
  # 1d1f191, for dashboards written against it. See Sources/Documentation/upgrading.md.
  #legacyLabels: false

# The graceful stop.
shutdown:
  # [milliseconds; default 5000] How long requests in flight may take to finish. Below TimeoutStopSec= of the unit.
  #drainMilliseconds: 5000

# What is logged.
log:
  # [debug, info, notice, warning or error; default info] The least important level that is logged.
  #level: info

  # [text or json; default text] How it is written where there is no journal, as in containers: lines with a time, or
  # one object a line. Under systemd the journal has all fields anyway.
  #format: text

# What is seldom set: the defaults fit nearly everywhere. The sections are those above, once more; a key works in either
# place. On a command line and in a variable it is called as if it stood above: HOLDFAST_LISTEN_BACKLOG.
advanced:
  listen:
    # [connections; default 4096] How many may wait to be accepted. The kernel's net.core.somaxconn bounds it too.
    #backlog: 4096

  sentinel:
    # [milliseconds; default 500] How long to connect may take. Raise it where sentinels are far away.
    #connectTimeoutMilliseconds: 500

    # [milliseconds; default 500] How long an answer may take. A slow sentinel never delays the others.
    #queryTimeoutMilliseconds: 500

    # [milliseconds; default 5000] The pause between two queries while nothing happens; much shorter during a failover.
    # Events of the sentinels come at once whatever this says, so it matters only where they are lost.
    #pollMilliseconds: 5000

  redis:
    # [milliseconds; default 1000] How long to connect may take, TLS and authentication included.
    #connectTimeoutMilliseconds: 1000

  pool:
    # [connections; default 2] Shared by all clients, per shard and database in use.
    #linksPerShard: 2

    # [connections; default 4] Kept ready for transactions, blocking commands and subscriptions. Raise it where many
    # apps use MULTI or BLPOP at the same time; each costs Redis a connection. A new master gets one at once, and one
    # more about every 2 s or as soon as a client needs it.
    #sparesPerShard: 4

    # [milliseconds; default 5000] After how long without traffic a connection is checked with PING. Shorter finds dead
    # connections sooner; a firewall that forgets idle connections needs less than its own limit.
    #checkIdleMilliseconds: 5000

  failover:
    # [never, crash or always; default always] Which promotions are followed as soon as the replica itself says that it
    # is master, about a second before Sentinel announces it. crash: only after a quorum took the master for down. What
    # it trades: if the leading sentinel dies within that second, the others keep the old master, and what was written
    # meanwhile is lost (it is counted and reported).
    #earlyCutOver: always

    # [milliseconds; default 1200] How long such a promotion takes writes before a majority of the sentinels names it;
    # then writes wait, and reads go on. Writes wait at once when the leading sentinel falls silent.
    #provisionalMilliseconds: 1200

    # [close or uncertain; default close] What becomes of a connection that waits for data, or once did (BLPOP,
    # XREADGROUP BLOCK and their like: a queue's worker), when the master crashes and nobody can tell whether its
    # command was executed. close: it is closed, as Redis' own would be, which workers know; uncertain: the error
    # UNCERTAIN, as for all others. In a planned failover nothing is taken, and the wait goes on at the new master.
    #lostPops: close

  # [standard or strict; default standard] Which commands are sent again when a connection was lost before their reply.
  # standard: those whose effect repeats, such as DEL, HSET, EXPIRE, even though their second reply may differ. strict:
  # only reads and commands such as SET that do not depend on what was there; the others answer UNCERTAIN.
  #replay: standard

  sessions:
    # [hashed or plain; default hashed] How a session's id appears in Redis' keys. hashed: as its SHA-256, so that a
    # dump, MONITOR or the slow log hands out no live cookie. plain: for sites that look for a cookie's session by hand.
    #idStorage: hashed

    # [percent of the idle time; default 5] What must have passed before a read writes the new expiry. 0: every read
    # writes.
    #slidingPercent: 5

    # [milliseconds; default 5000] How long the old id of a regenerated session still leads to its successor, for
    # requests that are under way. Never at a login: there it is 0.
    #graceMilliseconds: 5000

    # [milliseconds; default 100] How long destroy, regenerate and logout wait until a replica has them. Then they
    # answer pending: denied on this host at once, and tried again until a replica has them.
    #confirmationMilliseconds: 100

    # [bytes; default 1KiB] Data from this size on is compressed where that makes it smaller.
    #compressionBytes: 1KiB

    # [1 to 9; default 6] How hard it is compressed: 1 is fastest, 9 smallest. Data above 16 KiB hold up nobody else.
    #compressionLevel: 6

    # [days; default 7] How long the statistics of a day are kept.
    #statisticsDays: 7

    # [keys a second; default 5000] What sweeps and samples look at, so that Redis keeps answering others.
    #scanKeysPerSecond: 5000

  limits:
    # [arguments; default 1048576] One request's arguments, the command's name included.
    #requestArguments: 1048576

    # [requests; default 1024] One client's unanswered requests: the depth of its pipeline. It is not read any further
    # until replies have come. Where others use the same connection to Redis, 128 at most.
    #inFlightPerClient: 1024

    # [bytes; default 64MiB] One client's unanswered requests. At least requestBytes. Where others use the same
    # connection to Redis, 256 KiB at most; one request at a time whatever its size.
    #inFlightBytesPerClient: 64MiB

    # [requests; default 100000] All clients' unanswered requests; beyond it requests answer OVERLOADED at once. During
    # a failover all of a host's requests wait here.
    #inFlightTotal: 100000

    # [bytes; default 64MiB] Replies that one client has not read; beyond it the client is cut off.
    #outputBytesPerClient: 64MiB

    # [bytes; default 32MiB] What one read gets in a second where clients of a shard repeat it, and its replies have
    # 16 MiB or more. Redis serves nobody else while it builds such a reply. The pause between two is 5 s at most. A
    # connection that has waited for 6 s gets OVERLOADED for such reads. 0: any amount.
    #largeReadBytesPerSecond: 32MiB

    # [seconds; default 0: never] After how long without traffic a client is disconnected. Pools of apps keep idle
    # connections on purpose; set it only against apps that leak them. A client that holds a lock is not idle.
    #idleClientSeconds: 0

  commands:
    # [safe or permissive; default safe] permissive lets through whatever a plain Redis allows, FLUSHALL and CONFIG SET
    # among it, and INFO, CONFIG GET, COMMAND, KEYS, ROLE and TIME are Redis' own: for test rigs alone.
    #profile: safe

    # [keys; default 10000] The most keys that KEYS answers with, through SCAN; beyond it the command is refused.
    #keysMax: 10000
