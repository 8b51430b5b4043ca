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
    ("CREATE a ID A", 3, 3),
    ("GET A", 1, 1),
    // A session's first write tries the short script in vain.
    ("SET A b VERSION 1", 4, 4),
    ("GET A", 1, 1),
    ("SET A c VERSION 2", 2, 2),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("EXTEND A T 10000", 2, 2),
    ("UNLOCK A T", 2, 2),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("UNLOCK A T NOWAIT", 1, 1),
    ("LOCK A GET SLIDE 60", 2, 2),
    ("SET A d VERSION 3 TOKEN T UNLOCK", 2, 2),
    ("REGENERATE A ID B GRACE 0 USER U LOGIN", 7, 11),
    ("SET B e VERSION 4", 3, 3),
    ("GET B", 1, 1),
    ("LOCK B GET SLIDE 60", 2, 2),
    ("SET B f VERSION 5 TOKEN T UNLOCK", 2, 2),
    ("TOUCH B IDLE 600", 4, 4),
    ("BIND B 127.0.0.1 REPORT", 3, 3),
    ("REGENERATE B ID C GRACE 0", 9, 11),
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
