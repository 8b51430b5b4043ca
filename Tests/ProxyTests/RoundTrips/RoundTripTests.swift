// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// How many round trips between hosts each session command takes. A durable write needs two.
@Suite(.needsRedis) struct RoundTripTests {
  /// One visit, in order. `A`, `B`, `C` and `D` are ids, `T` is the last token, and `H` a handle.
  private static let visit: [(command: String, sentinel: Int, cluster: Int)] = [
    ("CREATE a ID A", 2, 2),
    ("GET A", 1, 1),
    ("SET A b VERSION 1", 2, 2),
    ("GET A", 1, 1),
    ("SET A c VERSION 2", 2, 2),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("EXTEND A T 10000", 2, 2),
    ("UNLOCK A T", 2, 2),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("UNLOCK A T NOWAIT", 1, 1),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("SET A d VERSION 3 TOKEN T UNLOCK", 2, 2),
    ("REGENERATE A ID B GRACE 0 USER U LOGIN", 6, 8),
    ("SET B e VERSION 4", 2, 2),
    ("GET B", 1, 1),
    ("LOCK B GET SLIDE 60", 2, 2),
    ("SET B f VERSION 5 TOKEN T UNLOCK", 2, 2),
    ("TOUCH B IDLE 600", 3, 3),
    ("BIND B 127.0.0.1 REPORT", 3, 3),
    ("REGENERATE B ID C GRACE 0", 8, 10),
    ("CREATE a ID D USER U LOGIN", 4, 6),
    ("LIST U", 2, 2),
    ("LOGIN U FAIL", 4, 4),
    ("DESTROY C", 4, 4),
    ("KILL U H", 6, 7),
    ("CREATE a USER U", 4, 6),
    ("LOGOUTALL U", 6, 7),
  ]

  @Test(arguments: SteppedHost.Mode.allCases) func sessionCommandsTakeTheExpectedNumberOfRoundTrips(
    mode: SteppedHost.Mode
  ) async throws {
    try await SteppedHost.with(mode) { host in
      // The first visit loads the scripts.
      _ = try Self.run(on: host, name: "first")
      let counts = try Self.run(on: host, name: "second")
      for (row, count) in zip(Self.visit, counts) {
        #expect(count == (mode == .sentinel ? row.sentinel : row.cluster), "\(row.command)")
      }
    }
  }

  /// The cached clock and global epoch have expired before each command, as on a quiet host.
  @Test(arguments: SteppedHost.Mode.allCases)
  func aQuietHostNeedsNoExtraRoundTrips(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      // The first visit loads the scripts. The others spread over the shards.
      for visit in 0..<12 {
        let (guest, user) = ("the-guest-session-\(visit)", "the-user-session-\(visit)")
        // Drivers choose a lifetime for the guest, which the login learns only by reading it.
        let commands = [
          "CREATE a ID \(guest) ABSOLUTE \(visit % 2 == 0 ? 3600 : 2_592_000)", "GET \(guest)",
          "SET \(guest) b VERSION 1",
          "REGENERATE \(guest) ID \(user) USER u\(visit * visit) LOGIN", "SET \(user) c VERSION 2",
          "GET \(user)",
        ]
        let counts = commands.map { command in
          host.pass(milliseconds: 250)
          return host.call("SESSION.\(command)").roundTrips
        }
        #expect(host.data(of: user) == "c")
        if visit > 0 { #expect(counts == [2, 1, 2, mode == .sentinel ? 6 : 8, 2, 1], "\(visit)") }
      }
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func readsOfDifferentSessionsShareARoundTrip(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      let ids = (0..<8).map { "the-session-of-visitor-\($0)" }
      for id in ids { host.call("SESSION.CREATE \(id) ID \(id)") }
      let client = host.rig.connect()
      for id in ids { host.rig.push(client, "SESSION.GET \(id)") }
      host.rig.push(client, "SESSION.SET \(ids[0]) later")
      host.rig.push(client, "SESSION.GET \(ids[0])")
      host.step()
      #expect(client.values().map { $0.elements?.first?.text } == ids)
      host.pass(milliseconds: 100)
      #expect(client.values().map { $0.elements?.first ?? $0 } == [.integer(2), .text("later")])
    }
  }

  private static func run(on host: SteppedHost, name: String) throws -> [Int] {
    var words = ["U": name]
    for id in ["A", "B", "C", "D"] { words[id] = "the-\(name)-session-\(id)" }
    return try visit.map { command, _, _ in
      let line = command.split(separator: " ").map { words[String($0)] ?? String($0) }
      let (reply, count) = host.call("SESSION." + line.joined(separator: " "))
      let text = FakeClient.text(reply)
      try #require(!text.hasPrefix("-") && text != "nil" && text != ":0", "\(command): \(text)")
      if line[0] == "LOCK" {
        try #require(reply.elements?.count == 3, "the grant includes the session")
        words["T"] = reply.elements?[0].text
      }
      if line[0] == "CREATE" { words["H"] = reply.elements?[3].text }
      host.settle()
      return count
    }
  }

  @Test(arguments: SteppedHost.Mode.allCases)
  func aReadDoesNotQueueBehindAWrite(mode: SteppedHost.Mode) async throws {
    try await SteppedHost.with(mode) { host in
      let id = "a-session-that-is-busy"
      for line in ["CREATE a ID \(id)", "GET \(id)", "SET \(id) b"] { host.call("SESSION.\(line)") }
      let writer = host.rig.connect()
      host.rig.push(writer, "SESSION.SET \(id) c")
      #expect(host.call("SESSION.GET \(id)").roundTrips == 1)
      #expect(host.reply(to: writer).roundTrips == 1)
    }
  }
}
