// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Session namespaces", .faultTest)
struct NamespaceFaultTests {
  private static let id = "the-same-id-in-every-app"

  private struct App {
    let connection: ClusterApp
    let selector: String?

    init(_ daemon: Daemon, _ selector: String?) async throws {
      connection = ClusterApp(client: try await daemon.connect(), check: selector ?? "unnamed")
      self.selector = selector
    }

    @discardableResult
    func ask(_ command: String) async throws -> RESPValue {
      try await connection.ask((selector.map { "SESSION.IN \($0) " } ?? "") + "SESSION.\(command)")
    }

    func first(_ command: String) async throws -> String? {
      let reply = try await ask(command)
      #expect(reply.errorWord == nil, "\(command): \(reply)")
      return reply.elements?.first?.text
    }

    func subscribe() async throws {
      let channels = (selector.map { ["namespace:\($0)"] } ?? []) + ["revocations"]
      try await connection.client.send(["SUBSCRIBE"] + channels.map { "__holdfast__:\($0)" })
      for channel in channels { _ = try await connection.receive(channel) }
    }

    func nextEvent() async throws -> String {
      try await connection.receive("an event").elements?.last?.text ?? ""
    }
  }

  private static func tool(_ daemon: Daemon, _ arguments: String...) async throws -> String {
    try await runProgram(
      Program.find("holdfast"), arguments + ["--socket", daemon.socketPath], in: TestDirectory()
    ).output
  }

  private static func checkLocksAndEvents(_ daemon: Daemon) async throws {
    var apps: [(app: App, subscriber: App)] = []
    for selector in [nil, "shop", "blog"] {
      let (app, subscriber) = (try await App(daemon, selector), try await App(daemon, selector))
      try await subscriber.subscribe()
      #expect(try await app.first("LOCK \(id) TTL 60000 WAIT 5000") != nil)
      #expect(try await app.ask("LOCK \(id)").errorWord == "LOCKBUSY")
      apps.append((app, subscriber))
    }
    // The second round would receive the events that had crossed in the first.
    for (index, (app, subscriber)) in (apps + apps).enumerated() {
      let created = try await app.ask("CREATE cart USER 1").elements?.map(\.text)
      let handle = try #require(created?.last ?? nil)
      try await app.ask("KILL 1 \(handle)")
      #expect(try await subscriber.nextEvent().contains(handle))
      try await app.ask("LOGOUTALL u\(index)")
      #expect(try await subscriber.nextEvent().contains(#""user":"u\#(index)""#))
    }
    try await apps[0].app.ask("LOGOUTALL *")
    for (_, subscriber) in apps { #expect(try await subscriber.nextEvent().contains(#""all""#)) }
  }

  private static func checkSeparation(_ daemon: Daemon, fault: () async throws -> Void) async throws
  {
    let (unnamed, shop) = (try await App(daemon, nil), try await App(daemon, "shop"))
    for n in 0..<20 { _ = try await shop.first("CREATE cart\(n) ID \(id)\(n) USER \(n)") }
    try await fault()
    for n in 0..<20 {
      #expect(try await shop.first("GET \(id)\(n) REASON") == "cart\(n)")
      #expect(try await unnamed.first("GET \(id)\(n)") == nil)
    }
    #expect(try await tool(daemon, "sessions", "logout", "7").contains("in use: shop."))
    #expect(try await shop.first("GET \(id)7") == "cart7")
    let output = try await tool(daemon, "sessions", "logout", "7", "--namespace", "shop")
    #expect(output.hasPrefix("Revoked 1 session."))
    #expect(try await shop.first("GET \(id)7") == nil)
    let events = try await tool(daemon, "events")
    #expect(events.contains(#"revoked 1 session of user "7" in namespace shop"#))
    let show = #"echo "$0" | "$1" sessions show --namespace shop --socket "$2""#
    let shown = try await runProgram(
      "/bin/sh", ["-c", show, "\(id)7", Program.find("holdfast"), daemon.socketPath],
      in: TestDirectory())
    #expect(shown.status == .exited(1) && shown.output.contains("logged out everywhere"))
    #expect(!(events + shown.output).contains(id))
  }

  @Test("With Sentinel, apps stay apart through a crash")
  func sentinel() async throws {
    try await withLab { lab, daemon in
      try await Self.checkLocksAndEvents(daemon)
      try await Self.checkSeparation(daemon) { await lab.initialMaster.kill() }
    }
  }

  @Test("On a cluster, apps stay apart through a crash")
  func cluster() async throws {
    try await ClusterRig.with(arguments: setting("sessions.idStorage=plain")) { rig in
      try await Self.checkLocksAndEvents(rig.daemon)
      try await Self.checkSeparation(rig.daemon) { await rig.shards[0].master.kill() }
    }
  }

  @Test("A rule limits the namespaces")
  func accessRule() async throws {
    let rule = setting("access.rules=uid=\(geteuid()) namespaces=shop+-")
    try await withFixed(arguments: rule) { _, daemon in
      for selector in [nil, "shop"] {
        #expect(try await App(daemon, selector).ask("LIST 1").errorWord == nil)
      }
      let refusal = try await App(daemon, "shop@1").ask("LIST 1")
      #expect("\(refusal)".contains("namespace_since"))
      #expect(try await App(daemon, "blog").ask("LIST 1").errorWord == "DENIED")
      #expect(try await App(daemon, "a{b}").ask("LIST 1").errorWord == "ERR")
      #expect(
        try await daemon.connect().command("SESSION.IN", "shop", "GET", "k").errorWord == "ERR")
    }
  }
}
