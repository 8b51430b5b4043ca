// SPDX-License-Identifier: Apache-2.0

import Testing

@testable import Settings

/// Every wrong input has its exact message.
struct BadInputTests {
  struct Case: Sendable, CustomTestStringConvertible {
    let yaml: String
    let expected: [String]

    init(_ yaml: String, _ expected: String...) {
      self.yaml = yaml
      self.expected = expected
    }

    var testDescription: String { yaml }
  }

  static let values: [Case] = [
    Case(
      "pool:\n  workers: 65\n",
      #"f.yaml:5: pool.workers: invalid value "65"; expected an integer from 1 to 64"#),
    Case(
      "pool:\n  workers: two\n",
      #"f.yaml:5: pool.workers: invalid value "two"; expected an integer from 1 to 64"#),
    Case(
      "pool:\n  workers: 1.5\n",
      #"f.yaml:5: pool.workers: invalid value "1.5"; expected an integer from 1 to 64"#),
    Case(
      "pool:\n  workers:\n",
      "f.yaml:5: pool.workers: has no value; remove the key, or set it to an integer from 1 to 64"),
    Case(
      "pool:\n  workers: [1]\n",
      "f.yaml:5: pool.workers: cannot be a list; expected an integer from 1 to 64"),
    Case(
      "pool:\n  workers: {a: 1}\n",
      "f.yaml:5: pool.workers: cannot contain keys; expected an integer from 1 to 64"),
    Case(
      "pool: 5\n",
      "f.yaml:4: pool: is a section and cannot have a value; write its keys indented below it"),
    Case(
      "replay: never\n", #"f.yaml:4: replay: invalid value "never"; expected standard or strict"#),
    Case(
      "log:\n  level: loud\n",
      #"f.yaml:5: log.level: invalid value "loud"; expected debug, info, notice, warning or error"#),
    Case(
      "limits:\n  requestBytes: 1 TiB\n",
      #"f.yaml:5: limits.requestBytes: invalid value "1 TiB"; expected a size from 1KiB to 512MiB, "#
        + "in bytes or with a unit (KiB, MiB or GiB)"),
    Case(
      "limits:\n  requestBytes: 99999999999999999999GiB\n",
      #"f.yaml:5: limits.requestBytes: invalid value "99999999999999999999GiB"; "#
        + "expected a size from 1KiB to 512MiB, in bytes or with a unit (KiB, MiB or GiB)"),
    Case(
      "listen:\n  mode: 0o999\n",
      #"f.yaml:5: listen.mode: invalid value "0o999"; expected octal permission bits from 0600 to 0777"#
    ),
    Case(
      "listen:\n  path: relative.sock\n",
      #"f.yaml:5: listen.path: invalid value "relative.sock"; "#
        + "expected an absolute path of at most 107 bytes"),
    Case(
      "listen:\n  path: /\(String(repeating: "x", count: 107))\n",
      #"f.yaml:5: listen.path: invalid value "/\#(String(repeating: "x", count: 79))…"; "#
        + "expected an absolute path of at most 107 bytes"),
    Case(
      "redis:\n  tls:\n    enabled: maybe\n",
      #"f.yaml:6: redis.tls.enabled: invalid value "maybe"; expected true or false"#),
    Case(
      "redis:\n  tls:\n    verify: maybe\n",
      #"f.yaml:6: redis.tls.verify: invalid value "maybe"; expected full, ca or none"#),
    Case(
      "commands:\n  allow:\n    - FLUSHALL\n    - rm -rf /\n",
      #"f.yaml:7: commands.allow: invalid value "rm -rf /"; expected a list of up to 64 items, "#
        + "each a command name, such as FLUSHDB or CONFIG|SET"),
    Case(
      "commands:\n  allow: [[A]]\n",
      "f.yaml:5: commands.allow: invalid list item; expected a list of up to 64 items, each a "
        + "command name, such as FLUSHDB or CONFIG|SET"
    ),
    Case(
      "redis:\n  database: \"\\x1b[31m\"\n",
      #"f.yaml:5: redis.database: invalid value "?[31m"; expected an integer from 0 to 65535"#),
  ]

  static let keys: [Case] = [
    Case("pol:\n  workers: 1\n", "f.yaml:4: unknown key pol; did you mean pool?"),
    Case("pool:\n  worker: 1\n", "f.yaml:5: unknown key pool.worker; did you mean pool.workers?"),
    Case(
      "pool:\n  waitMilliseconds: 1\n",
      "f.yaml:5: unknown key pool.waitMilliseconds; did you mean failover.waitMilliseconds?"),
    Case(
      "shutdown:\n  zebra: 1\n",
      "f.yaml:5: unknown key shutdown.zebra; valid keys: shutdown.drainMilliseconds"),
    Case("zebra: 1\n", "f.yaml:4: unknown key zebra"),
    Case(
      "tls:\n  enabled: true\n", "f.yaml:4: tls is outside its section; indent it under `sentinel:`"
    ),
    Case(
      "failover:\n  waitMillis: 1\n",
      "f.yaml:5: unknown key failover.waitMillis; did you mean failover.waitMilliseconds?"),
    Case(
      "failover:\n  wait: 15s\n",
      "f.yaml:5: unknown key failover.wait; did you mean failover.waitMilliseconds?"),
    Case(
      "pool.workers: 1\n",
      "f.yaml:4: unknown key pool.workers; in a file, nest keys in sections instead of using dots"),
    Case("? [a]\n: 1\n", "f.yaml:4: a key must be a plain name"),
    Case("pool:\npool:\n", "f.yaml:4: duplicate key pool, repeated on line 5; merge or remove one"),
    Case(
      "replay: strict\nadvanced:\n  replay: strict\n",
      "f.yaml:6: replay: is already set on line 4; remove one of them"),
    Case(
      "advanced:\n  pool: {worker: 1}\n",
      "f.yaml:5: unknown key pool.worker; did you mean pool.workers?"),
    Case(
      "advanced: 5\n",
      "f.yaml:4: advanced: is a section and cannot have a value; write its keys indented below it"),
    Case(
      "redis:\n  password: hunter2\n",
      "f.yaml:5: unknown key redis.password; secrets are read from files only, so save it in a "
        + "file and set passwordFile"
    ),
  ]

  static let together: [Case] = [
    // What follows from a mistake is none.
    Case(
      "redis:\n  tls:\n    enabled: maybe\n    caFile: /nonexistent/ca\n",
      #"f.yaml:6: redis.tls.enabled: invalid value "maybe"; expected true or false"#),
    Case(
      "rewrites:\n  ttlPrefixes:\n    - sess:\n",
      "f.yaml:5: rewrites.ttlPrefixes: invalid list item; expected a list of up to 64 items, each "
        + "a prefix of at most 64 bytes, without spaces; quote values that contain a colon"
    ),
    Case(
      "metrics:\n  listen: /run/holdfast/holdfast.sock\n",
      "f.yaml:5: metrics.listen: /run/holdfast/holdfast.sock is already used by listen.path; "
        + "choose another address"
    ),
    Case(
      "redis:\n  address: 127.0.0.1:6379\n",
      "f.yaml:5: redis.address: conflicts with sentinel.addresses (f.yaml:2); remove one of them"),
    Case(
      "redis:\n  username: app\n",
      "f.yaml:5: redis.username: requires redis.passwordFile, or the systemd credential "
        + "redis-password (visible only inside the service)"
    ),
    Case(
      "redis:\n  passwordFile: /nonexistent/p\n",
      "f.yaml:5: redis.passwordFile: cannot use /nonexistent/p: No such file or directory"),
    Case(
      "redis:\n  passwordFile: /tmp\n",
      "f.yaml:5: redis.passwordFile: cannot use /tmp: Not a regular file"),
    Case(
      "redis:\n  passwordFile: /dev/null\n",
      "f.yaml:5: redis.passwordFile: cannot use /dev/null: Not a regular file"),
    Case(
      "redis:\n  tls:\n    caFile: /nonexistent/ca\n",
      "f.yaml:6: redis.tls.caFile: has no effect; set redis.tls.enabled to true, or remove this key"
    ),
    Case(
      "redis:\n  tls:\n    enabled: true\n    certificateFile: /nonexistent/c\n",
      "f.yaml:7: redis.tls.certificateFile: cannot use /nonexistent/c: No such file or directory",
      "f.yaml:7: redis.tls.certificateFile: requires redis.tls.keyFile"),
    Case(
      "metrics:\n  listen: 0.0.0.0:9736\n",
      "f.yaml:5: metrics.listen: 0.0.0.0:9736 is reachable from other hosts, so it requires "
        + "metrics.passwordFile, metrics.certificateFile and metrics.keyFile"
    ),
    Case(
      "metrics:\n  listen: 127.0.0.1:9736\n  keyFile: /nonexistent/k\n",
      "f.yaml:6: metrics.keyFile: cannot use /nonexistent/k: No such file or directory",
      "f.yaml:6: metrics.keyFile: requires metrics.certificateFile"),
    Case(
      "metrics:\n  passwordFile: /nonexistent/p\n",
      "f.yaml:5: metrics.passwordFile: has no effect; set metrics.listen, or remove this key"),
    Case(
      "sessions: {absoluteSeconds: 60}\n",
      "f.yaml:4: sessions.absoluteSeconds: sessions.idleSeconds (7200) must not exceed "
        + "sessions.absoluteSeconds (60)"
    ),
    Case(
      "pool:\n  sparesPerWorker: 65\n",
      "f.yaml:5: pool.sparesPerWorker: pool.sparesPerWorker (65) must not exceed "
        + "pool.leasedPerWorker (64)"
    ),
    Case(
      "limits:\n  inFlightTotal: 10\n",
      "f.yaml:5: limits.inFlightTotal: limits.inFlightPerClient (1024) must not exceed "
        + "limits.inFlightTotal (10)"),
  ]

  @Test(arguments: values + keys + together)
  func message(_ case: Case) throws {
    #expect(try problems(minimum + `case`.yaml) == `case`.expected)
  }

  static let missing: [Case] = [
    Case(
      "",
      "sentinel.addresses: nothing to connect to; set sentinel.addresses and sentinel.master "
        + "(--sentinels, --master), cluster.addresses (--cluster) or redis.address (--redis), or "
        + "run `holdfast init`"
    ),
    Case(
      "sentinel:\n  addresses: [a:1]\n",
      "sentinel.master: missing; set it (or --master) to the NAME in Sentinel's `sentinel monitor "
        + "NAME` line"
    ),
    Case(
      "sentinel:\n  master: m\n  addresses:\n    - a:1\n    - b:0\n",
      #"f.yaml:5: sentinel.addresses: invalid value "b:0"; expected a list of up to 64 items, each "#
        + "host:port, such as 10.0.0.1:26379, redis1.example.net:26379 or [fd00::1]:26379"),
    Case(
      "redis:\n  address: redis://:hunter2@10.0.0.1:6379\n",
      "f.yaml:2: redis.address: an address cannot contain a user, password or options (the value "
        + "is hidden); save the password in a file, and set redis.passwordFile and "
        + "redis.username"),
    Case(
      "sentinel:\n  adresses: [a:1]\n  master: m\n",
      "f.yaml:2: unknown key sentinel.adresses; did you mean sentinel.addresses?"),
    Case("- a\n", "f.yaml:1: expected sections such as `sentinel:`"),
    Case(
      "a: b: c\n", "f.yaml:1: invalid YAML: mapping values are not allowed in this context"),
  ]

  @Test(arguments: missing)
  func reportsProblemsInCompleteFile(_ case: Case) throws {
    #expect(try problems(`case`.yaml) == `case`.expected)
  }

  @Test func allProblemsAreReportedTogether() throws {
    let texts = try problems(
      minimum + "pool:\n  workers: 0\n  worker: 1\nlog:\n  level: x\n",
      environment: [
        "HOLDFAST_POOL_WORKERS": "none", "HOLDFAST_LOG_LEVL": "info",
        "HOLDFAST_ADVANCED_REPLAY": "strict",
      ],
      flags: [
        ("listen.path", "x"), ("lissten.path", "/x"), ("advanced.replay", "strict"),
        ("shutdown", "5s"),
      ])
    #expect(
      texts == [
        #"f.yaml:5: pool.workers: invalid value "0"; expected an integer from 1 to 64"#,
        "f.yaml:6: unknown key pool.worker; did you mean pool.workers?",
        #"f.yaml:8: log.level: invalid value "x"; expected debug, info, notice, warning or error"#,
        "environment variable HOLDFAST_POOL_WORKERS: pool.workers: invalid value \"none\"; "
          + "expected an integer from 1 to 64",
        "environment variable HOLDFAST_ADVANCED_REPLAY: unknown key; did you mean HOLDFAST_REPLAY?",
        "environment variable HOLDFAST_LOG_LEVL: unknown key; did you mean HOLDFAST_LOG_LEVEL?",
        "flag --listen: listen.path: invalid value \"x\"; "
          + "expected an absolute path of at most 107 bytes",
        "flag lissten.path: unknown key; did you mean listen.path?",
        "flag advanced.replay: unknown key; did you mean replay?",
        "flag shutdown: unknown key; valid keys: shutdown.drainMilliseconds",
      ])
  }

  @Test func secretsAreNeverShown() throws {
    let texts = try problems(
      minimum + "sentinel.password: hunter2\n",
      environment: ["HOLDFAST_REDIS_PASSWORD": "hunter2"],
      flags: [("redis.password", "hunter2"), ("redis.address", "u:hunter2@h:1")])
    #expect(texts.count == 4)
    #expect(!texts.joined().contains("hunter2"))
    #expect(texts[1].contains("secrets are read from files only"))
    #expect(texts[2].contains("secrets are read from files only"))
  }

  @Test func aSecretInBrokenYAMLIsNotShown() throws {
    let text = try problems("redis:\n  password: hunter2: x\n  {").joined()
    #expect(text.contains("f.yaml:2: invalid YAML"))
    #expect(!text.contains("hunter2"))
  }

  /// What libyaml says of texts that people write, and what it does not say.
  static let broken: [Case] = [
    Case(
      "replay: &a strict\nfailover: *a\n",
      "f.yaml:2: failover: is a section and cannot have a value; write its keys indented below it"),
    Case(
      "redis:\n  address: *a\n",
      "f.yaml:2: invalid YAML: an alias has no anchor; define &name before *name, or quote text "
        + "that begins with *"
    ),
    Case(
      "a: 1\n--- b\n",
      "f.yaml:2: invalid YAML: the file has more than one document; remove the extra ---"),
    Case("a: 1\nb: \u{1}\n", "f.yaml:2: invalid YAML: control characters are not allowed"),
    Case("a:\n\tb: 1\n", "f.yaml:2: invalid YAML: found a tab; indent with spaces"),
    Case("a: @b\n", "f.yaml:1: invalid YAML: found character that cannot start any token"),
    Case(
      "a: [sess:]\n",
      "f.yaml:1: invalid YAML: found unexpected ':'; quote values that contain a colon"),
    Case(
      "a: " + String(repeating: "[", count: 5000), "f.yaml:1: invalid YAML: nesting is too deep"),
  ]

  @Test(arguments: broken)
  func brokenYAML(_ case: Case) throws {
    #expect(try problems(`case`.yaml).first == `case`.expected.first)
  }

  @Test func anUnreadableFileIsNamed() throws {
    let error = #expect(throws: SettingsError.self) {
      try Settings.load(
        file: "/nonexistent/h.yaml", environment: [:], flags: [])
    }
    #expect(
      error?.description
        == "/nonexistent/h.yaml: cannot read the configuration: No such file or directory")
  }

  @Test func otherVariablesOfThePrefixAreLeftAlone() throws {
    #expect(
      try problems(minimum, environment: ["HOLDFAST_SOCKET": "/x", "HOLDFAST_LAB_KEEP": "1"]) == [])
    let services = [
      "HOLDFAST_REDIS_SERVICE_HOST": "10.0.0.1", "HOLDFAST_REDIS_SERVICE_PORT": "6379",
      "HOLDFAST_REDIS_PORT": "tcp://10.0.0.1:6379", "HOLDFAST_REDIS_PORT_6379_TCP_PROTO": "tcp",
    ]
    #expect(try problems(minimum, environment: services) == [], "what Kubernetes sets by itself")
    #expect(try problems(minimum, environment: ["HOLDFAST_REDIS_PORT": "6379"]).count == 1)
  }
}
