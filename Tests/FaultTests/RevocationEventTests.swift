// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Testing

@Suite("Revocation events", .faultTest)
struct RevocationEventTests {
  private static let channel = "__holdfast__:revocations"

  private static func connect(_ daemon: Daemon) async throws -> ClusterApp {
    ClusterApp(client: try await daemon.connect(), check: "revocation events")
  }

  private static func subscribe(_ daemon: Daemon) async throws -> ClusterApp {
    let subscriber = try await connect(daemon)
    #expect(try await subscriber.elements("SUBSCRIBE __holdfast__:gap \(channel)").count == 3)
    #expect(try await subscriber.receive("the confirmation").elements?.last == .integer(2))
    return subscriber
  }

  /// Returns the next event without its scope, or `gap`.
  private static func next(_ subscriber: ClusterApp) async throws -> String {
    let fields = try #require(try await subscriber.receive("an event").elements)
    guard fields[1].text == channel else { return "gap" }
    return String((fields[2].text ?? "").drop { $0 != "," }.dropFirst().dropLast())
  }

  /// Skips other events, because shards publish in no common order.
  private static func expect(_ events: String..., on subscriber: ClusterApp) async throws {
    var missing = Set(events)
    while !missing.isEmpty { missing.remove(try await next(subscriber)) }
  }

  private static func event(_ handle: String, _ reason: String) -> String {
    #""type":"session","handle":"\#(handle)","reason":"\#(reason)""#
  }

  private static func create(_ app: ClusterApp, _ options: String = "") async throws -> (
    id: String, handle: String
  ) {
    let fields = try await app.elements("SESSION.CREATE data \(options)")
    return (try #require(fields.first?.text), try #require(fields.last?.text))
  }

  private static func checkEveryRevocation(_ app: ClusterApp, _ subscriber: ClusterApp) async throws
  {
    var session = try await create(app)
    try await app.ask("SESSION.DESTROY \(session.id)")
    try await expect(event(session.handle, "destroyed"), on: subscriber)

    session = try await create(app, "USER ann")
    try await app.ask("SESSION.KILL ann \(session.handle)")
    try await expect(event(session.handle, "killed"), on: subscriber)

    session = try await create(app, "USER ann")
    try await app.ask("SESSION.REGENERATE \(session.id) GRACE 0")
    try await expect(event(session.handle, "regenerated"), on: subscriber)

    session = try await create(app, "USER bob")
    let kept = try await create(app, "USER bob LIMIT 1 EVICT")
    try await expect(event(session.handle, "evicted"), on: subscriber)

    session = try await create(app, "USER bob")
    try await app.ask("SESSION.LOGOUTALL bob EXCEPT \(kept.id)")
    let others = #""type":"user","user":"bob","except":"\#(kept.handle)""#
    try await expect(others, event(session.handle, "logout"), on: subscriber)

    try await app.expect("SET cookie data EX 600", .okay)
    try await app.expect(#"SESSION.ATTACH e"ve cookie"#, .okay)
    let row = try await app.elements(#"SESSION.LIST e"ve"#).last?.elements?.first
    let handle = try #require(row?.elements?.first?.text)
    try await app.ask(#"SESSION.LOGOUTALL e"ve"#)
    let user = #""type":"user","user":"e\"ve","except":null"#
    try await expect(user, event(handle, "logout"), on: subscriber)

    try await app.ask("SESSION.LOGOUTALL *")
    try await expect(#""type":"all""#, on: subscriber)
  }

  @Test("With Sentinel, another host gets every event, and a gap after a failover")
  func sentinel() async throws {
    try await withLab { lab, daemon in
      try await withDaemon(try await Daemon.start(for: lab)) { other in
        let (app, subscriber) = (try await Self.connect(daemon), try await Self.subscribe(other))
        try await Self.checkEveryRevocation(app, subscriber)
        await lab.initialMaster.kill()
        try await Self.expect("gap", on: subscriber)
        let session = try await Self.create(app)
        try await app.ask("SESSION.DESTROY \(session.id)")
        try await Self.expect(Self.event(session.handle, "destroyed"), on: subscriber)
      }
    }
  }

  @Test("On a cluster, another host gets every event, and a gap after any shard's failover")
  func cluster() async throws {
    try await ClusterRig.with { rig in
      try await rig.withAnotherDaemon { other in
        try await Self.checkEveryRevocation(rig.connect(), Self.subscribe(other.daemon))
        for shard in rig.shards {
          let subscriber = try await Self.subscribe(other.daemon)
          try await rig.cluster.failOver(to: shard.replica)
          try await Self.expect("gap", on: subscriber)
          subscriber.client.close()
        }
      }
    }
  }

  @Test("Events need only the session permission, and stay within their key prefix")
  func isolation() async throws {
    let rule = setting("access.rules=uid=\(geteuid()) allow=session")
    try await withFixed(arguments: rule) { lab, daemon in
      let subscriber = try await Self.subscribe(daemon)
      let app = try await Self.connect(daemon)
      #expect(try await app.ask("SUBSCRIBE \(Self.channel) news").errorWord == "DENIED")
      let arguments = ["--redis", "\(lab.initialMaster.endpoint)"] + setting("sessions.prefix=b:")
      try await withDaemon(try await Daemon.start(arguments: arguments)) { other in
        let foreign = try await Self.connect(other)
        #expect(try await foreign.ask("PUBLISH \(Self.channel) forged").errorWord != nil)
        try await foreign.ask("SESSION.LOGOUTALL bob")
      }
      try await app.ask("SESSION.LOGOUTALL ann")
      #expect(try await Self.next(subscriber) == #""type":"user","user":"ann","except":null"#)
    }
  }

  @Test("A revocation succeeds if an ACL forbids the channel")
  func forbiddenChannel() async throws {
    try await withFixed { lab, daemon in
      let rig = try await RevocationRig(lab, daemon)
      let session = try await rig.create("USER ann")
      #expect(try await rig.direct("ACL SETUSER default resetchannels") == .okay)
      #expect(try await rig.revoke("SESSION.LOGOUTALL ann") == "confirmed")
      #expect(try await !rig.isLive(session.id))
    }
  }
}
