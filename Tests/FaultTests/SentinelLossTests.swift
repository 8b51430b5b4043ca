// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Testing

@Suite("Sentinels are silent, cut off or dead", .faultTest)
struct SentinelLossTests {
  @Test("A failover with one silent seed and one sentinel cut off")
  func silentSentinels() async throws {
    let silent = try Listener()
    let options = TopologyOptions { $0.relayed = true }
    try await Topology.with(options) { lab in
      // The silent one comes first.
      let daemon = try await Daemon.start(arguments: [
        "--sentinels", "127.0.0.1:\(silent.port),\(lab.sentinelList)", "--master", "mymaster",
      ])
      try await withDaemon(daemon) { daemon in
        let old = lab.initialMaster
        let recorder = try await EventRecorder.start(lab)
        defer { recorder.stop() }
        let killed = RecordedTime()
        let history = try await Load.on(daemon) { load in
          lab.sentinels[0].relay?.mode = .drop
          try await daemon.waitForLog("sentinel \(lab.sentinels[0].endpoint) is unreachable")
          try await load.waitForProgress()
          await old.kill()
          killed.mark()
          try await daemon.waitUntilServing(insteadOf: old)
        }
        history.expectWork()
        try await history.verify(
          at: try await lab.masterAgreed(with: daemon),
          replacing: old, recorder, excused: [killed.lag])
        #expect(daemon.log.contains("sentinel 127.0.0.1:\(silent.port) is unreachable"))
      }
    }
  }

  @Test("Sentinels die one by one: no request notices; then the master: NOMASTER, with the reason")
  func oneByOne() async throws {
    // Sentinel promotes no replica whose link has been down for ten times its timeout, and the
    // outage below takes 8 to 14 s.
    let options = TopologyOptions { $0.downAfterMilliseconds = 3000 }
    try await withLab(options, arguments: setting("failover.waitMilliseconds=4000")) {
      lab, daemon in
      let master = lab.initialMaster
      let history = try await Load.on(daemon) { load in
        for (index, sentinel) in lab.sentinels.enumerated() {
          if index == 0 { sentinel.freeze() } else { await sentinel.kill() }
          try await daemon.waitForLog("sentinel \(sentinel.endpoint) is unreachable")
          try await load.waitForProgress()
        }
        await lab.sentinels[0].kill()
        // New connections, too, are made to a verified master without any sentinel.
        try await master.query(["CLIENT", "KILL", "TYPE", "normal"])
        try await load.waitForProgress(400)
      }
      history.expectWork()
      try await history.verify(at: master)
      // It depends on how soon the last one died.
      try await eventually("the quorum's loss in the log") {
        daemon.log.contains("a failover needs 2")
          || daemon.log.contains("automatic failover may not be possible")
      }

      let client = try await daemon.connect()
      await master.kill()
      // There is hope: who cannot be heard may come back.
      let reply = try await client.command("GET", "k")
      #expect(reply.errorWord == "NOMASTER")
      guard case .error(let text) = reply else { return }
      #expect(
        text.contains("\(master.endpoint)") && text.contains("no sentinel is reachable"), "\(text)")
      #expect(try await client.command("SET", "k", "v").errorWord == "NOMASTER")

      try await master.restart()
      for sentinel in lab.sentinels { try await sentinel.restart() }
      try await eventually("service again") {
        try await client.command("SET", "k", "v") == .simple("OK")
      }
    }
  }

  @Test("Without a quorum, requests fail early after the master dies")
  func quorumLost() async throws {
    try await withLab(.quickToFailOver(), arguments: setting("failover.waitMilliseconds=20000")) {
      lab, daemon in
      for sentinel in lab.sentinels.dropFirst() { await sentinel.kill() }
      let client = try await daemon.connect()
      try await daemon.waitForLog("a failover needs 2")
      #expect(try await client.command("SET", "k", "v") == .simple("OK"))
      await lab.initialMaster.kill()
      let start = ContinuousClock.now
      let reply = try await client.command("GET", "k")
      #expect(ContinuousClock.now - start < .seconds(10))
      #expect(reply.errorWord == "NOMASTER")
      guard case .error(let text) = reply else { return }
      #expect(text.contains("a failover needs 2"))
    }
  }
}
