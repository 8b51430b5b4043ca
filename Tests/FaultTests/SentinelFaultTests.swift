// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Sentinels fail in the middle of their work", .faultTest)
struct SentinelFaultTests {
  @Test("Requests wait if all sentinels are in TILT mode when the master dies")
  func tilt() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      for sentinel in lab.sentinels {
        let reply = try await sentinel.query(["SENTINEL", "DEBUG", "tilt-period", "3000"])
        try #require(reply == .simple("OK"))
      }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        for sentinel in lab.sentinels { sentinel.freeze() }
        // A timer that comes two seconds late means TILT; work goes on meanwhile.
        let frozen = ContinuousClock.now
        while ContinuousClock.now - frozen < .milliseconds(2500) {
          try await load.waitForProgress(20)
        }
        for sentinel in lab.sentinels { sentinel.thaw() }
        try await recorder.wait(for: "+tilt")
        await old.kill()
        killed.mark()
        try await daemon.waitUntilServing(insteadOf: old)
      }
      history.expectWork()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder, excused: [killed.lag])
    }
  }

  @Test("Subscriptions stay open with a long poll interval")
  func seldomPolled() async throws {
    try await withLab(arguments: setting("sentinel.pollMilliseconds=30000")) { lab, daemon in
      try await daemon.waitUntilServing(lab.initialMaster)
      for sentinel in lab.sentinels {
        _ = try await eventually("a subscription that is 14 seconds old") {
          let clients = try await sentinel.query(["CLIENT", "LIST"]).text ?? ""
          let subscribed = clients.split(separator: "\n").filter { $0.contains(" psub=1 ") }
          let ages = subscribed.flatMap { line in
            line.split(separator: " ").filter { $0.hasPrefix("age=") }.map {
              Int($0.dropFirst(4)) ?? 0
            }
          }
          return (ages.max() ?? 0) >= 14 ? true : nil
        }
      }
    }
  }

  @Test("Requests resume while the leader still waits for a partitioned replica")
  func heldLeader() async throws {
    let options = TopologyOptions.quickToFailOver {
      $0.relayed = true
      $0.failoverTimeoutMilliseconds = 6000
    }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        await old.kill()
        killed.mark()
        let selected = try await recorder.wait(for: "+selected-slave")
        let chosen = try #require(
          lab.nodes.first { selected.payload.contains(" 127.0.0.1:\($0.port) ") })
        let other = try #require(lab.nodes.first { $0 !== old && $0 !== chosen })
        chosen.relay?.cutSources = [try #require(other.source)]
        try await daemon.waitUntilServing(chosen)
        #expect(
          !recorder.events.contains {
            $0.sentinel == selected.sentinel
              && ["+failover-end", "+failover-end-for-timeout", "+switch-master"]
                .contains($0.channel)
          }, "the leader had ended already")
        try await load.waitForProgress()
        lab.heal()
        try await recorder.wait(for: "+switch-master", after: selected.milliseconds)
      }
      history.expectWork()
      try await lab.waitUntilAgreed()
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder, excused: [killed.lag])
    }
  }

  @Test("An earlier aborted failover does not make requests fail in a later crash")
  func crashAfterAbortedFailover() async throws {
    let options = TopologyOptions.quickToFailOver { $0.failoverTimeoutMilliseconds = 2000 }
    try await withLab(options, setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        try await lab.commandFailover()
        // It chooses one at its next tick but one.
        for replica in lab.nodes.dropFirst() { replica.killNow() }
        try await recorder.wait(for: "-failover-abort-no-good-slave")
        for replica in lab.nodes.dropFirst() { try await replica.restart() }
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
        await old.kill()
        killed.mark()
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
      }
      history.expectWork()
      #expect(history.errorCounts["NOMASTER"] == nil, "\(history.errorCounts)")
      try await history.verify(
        at: try await lab.masterAgreed(with: daemon),
        replacing: old, recorder, excused: [killed.lag])
    }
  }

  /// Each may promote a replica of its own. Then the first one's has taken writes in vain, until
  /// the second one began.
  ///
  /// Two leaders that both reconfigure replicas can make each replica follow the other, leaving
  /// no master for half a minute. To rule that out, the second leader learns the first one's epoch,
  /// as it would in an election, and the first one is paused until the second one has a result.
  @Test("With two concurrent failovers, writes follow the winner and any loss is reported")
  func twoLeaders() async throws {
    try await withLab(.quickToFailOver(), setup: .optedOut) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let (first, second) = (RecordedTime(), RecordedTime())
      let history = try await Load.on(daemon) { load in
        first.mark()
        try await lab.commandFailover(by: lab.sentinels[0])
        let epoch = try await recorder.wait(for: "+new-epoch").payload
        let leader = try await lab.sentinels[0].query(["SENTINEL", "MYID"]).text ?? ""
        _ = try await lab.sentinels[1].query([
          "SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", "\(old.port)", epoch, leader,
        ])
        try await Task.sleep(for: .milliseconds(300))
        lab.sentinels[0].freeze()
        let name = lab.options.masterName
        // It may have heard of the first one, and refuse.
        _ = try await lab.sentinels[1].query(["SENTINEL", "FAILOVER", name])
        second.mark()
        try await eventually("the second leader's result") {
          let leader = try await lab.sentinels[1].query(["SENTINEL", "MASTER", name]).dictionary
          let third = try await lab.sentinels[2].query(["SENTINEL", "MASTER", name]).dictionary
          let isAnnounced = third?["config-epoch"]?.integerValue ?? 0 > Int64(epoch) ?? 0
          return isAnnounced || leader?["failover-state"] == nil
        }
        lab.sentinels[0].thaw()
        try await recorder.wait(for: "+switch-master")
        try await daemon.waitUntilServing(insteadOf: old)
        try await load.waitForProgress()
        try await lab.waitUntilAgreed()
      }
      history.expectWork()
      let winner = try await lab.masterAgreed(with: daemon)
      let selected = try #require(recorder.first("+selected-slave")).payload.split(separator: " ")
      let isFirst = selected.contains("\(winner.port)")
      try await history.verify(at: winner, excused: isFirst ? [] : [first.to(second), second.lag])
      // On a busy machine the second one may begin when the first is over.
      let reports = try await daemon.failovers().filter { $0.text("kind") != "outage" }
      #expect(reports.count <= (isFirst ? 2 : 3), "\(reports)")
      let isTold = reports.contains { $0.number("possibly-lost-writes") ?? 0 > 0 }
      let lost = try await history.lostWrites(at: winner)
      #expect(lost.isEmpty || isTold, "\(lost.count) lost, \(reports)")
    }
  }

  @Test("With all sentinels behind one address, a failover by any leader is followed")
  func balancedAddress() async throws {
    try await Topology.with { lab in
      try await lab.shortenSentinelTimers()
      let (first, second, third) = (lab.sentinels[0], lab.sentinels[1], lab.sentinels[2])
      let service = try Relay(to: first.endpoint, second.endpoint, third.endpoint)
      defer { service.stop() }
      let daemon = try await Daemon.start(arguments: [
        "--sentinels", "127.0.0.1:\(service.port)", "--master", lab.options.masterName,
      ])
      try await withDaemon(daemon) { daemon in
        try await daemon.waitUntilServing(lab.initialMaster)
        let history = try await Load.on(daemon) { load in
          for leader in lab.sentinels {
            let old = try await lab.masterAgreed(with: daemon)
            try await lab.commandFailoverWhenAllowed(by: leader)
            try await daemon.waitUntilServing(insteadOf: old)
            try await load.waitForProgress()
            try await lab.waitUntilAgreed()
          }
        }
        history.expectWork()
        try await history.verify(at: try await lab.masterAgreed(with: daemon))
      }
    }
  }

  /// ``LeaderLossTests`` covers a crash after the promotion without the long tier.
  @Test(
    "The leader crashes once elected, or once it has promoted; the master dead or alive",
    arguments: ["crash-after-election", "crash-after-promotion"],
    [false, true])
  func leaderCrashes(_ failure: String, isMasterAlive: Bool) async throws {
    let options = TopologyOptions.quickToFailOver { $0.failoverTimeoutMilliseconds = 2500 }
    // As long is a commanded failover waited for whose leader is gone.
    let arguments = isMasterAlive ? setting("failover.waitMilliseconds=6000") : []
    try await withLab(options, setup: .optedOut, arguments: arguments) { lab, daemon in
      let old = lab.initialMaster
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      let killed = RecordedTime()
      let history = try await Load.on(daemon) { load in
        for sentinel in lab.sentinels {
          try await sentinel.query(["SENTINEL", "SIMULATE-FAILURE", failure])
        }
        if isMasterAlive {
          try await lab.commandFailover()
        } else {
          await old.kill()
        }
        killed.mark()
        try await eventually("the leader's crash", every: 5) {
          lab.sentinels.contains { !$0.isRunning }
        }
        for sentinel in lab.sentinels where sentinel.isRunning {
          // It takes all failures back, and says which there are.
          try await sentinel.query(["SENTINEL", "SIMULATE-FAILURE", "help"])
        }
        if !isMasterAlive { try await daemon.waitUntilServing(insteadOf: old) }
        try await load.waitForProgress()
        // A promoted replica that nobody heard of is made a replica again.
        try await lab.waitUntilAgreed()
        try await load.waitForProgress()
      }
      history.expectWork()
      let master = try await lab.masterAgreed(with: daemon)
      #expect((master === old) == isMasterAlive)
      var lost = isMasterAlive ? [] : recorder.secondFailover(after: old) + [killed.lag]
      // What the promoted replica took is lost where another becomes master.
      if failure == "crash-after-promotion" { lost += recorder.unconfirmedPromotion }
      try await history.verify(at: master, excused: lost, mayRefuse: isMasterAlive)
    }
  }
}
