// SPDX-License-Identifier: Apache-2.0
import Doctor
import RedisLab

/// A master, two replicas and three sentinels.
struct SentinelDeployment: Deployment {
  private let lab: Topology
  private let recorder: EventRecorder
  private let terminal: Terminal

  static func with(
    _ terminal: Terminal, _ body: @Sendable (Self) async throws -> Bool
  ) async throws -> Bool {
    terminal.say("Starting a Redis master, two replicas and three sentinels.", .step)
    let options = TopologyOptions.recommended {
      $0.failoverTimeoutMilliseconds = 3 * $0.downAfterMilliseconds
    }
    let timeout = options.downAfterMilliseconds
    return try await Topology.with(options) { lab in
      let replicas = lab.nodes.dropFirst().map { "\($0.port)" }.joined(separator: ", ")
      let sentinels = lab.sentinels.map { "\($0.port)" }.joined(separator: ", ")
      terminal.say("Master on port \(lab.initialMaster.port), replicas on \(replicas).")
      terminal.say("Sentinels on ports \(sentinels).")
      terminal.say("By itself, Sentinel waits \(timeout / 1000) s for a dead master.")
      let recorder = try await EventRecorder.start(lab)
      defer { recorder.stop() }
      return try await body(Self(lab: lab, recorder: recorder, terminal: terminal))
    }
  }

  var nodes: [Node] { lab.nodes }

  var commandsToTry: [String] {
    ["holdfast failovers", "holdfast doctor", "holdfast switchover --yes"]
  }

  func startDaemon(_ program: String) async throws -> Daemon {
    try await Daemon.start(for: lab, setup: .onlyAddresses, executable: program)
  }

  func master() async throws -> Node { try await lab.currentMaster() }

  /// The only master stores them all.
  func storesSessions(on master: Node) -> Bool { true }

  func waitForFailover(of master: Node) async throws {
    let promoted = try await lab.waitForPromotion(insteadOf: master)
    terminal.say("The sentinels promoted the replica on port \(promoted.port).")
  }

  func milestones(since kill: ContinuousClock.Instant) -> [Milestone] {
    let killedAt = (kill - recorder.start).inMilliseconds
    let events = recorder.events.filter { $0.milliseconds >= killedAt }
    let shown = [
      ("+sdown", "a sentinel marks the master as down (+sdown)"),
      ("+odown", "a quorum of sentinels agrees (+odown)"),
      ("+try-failover", "a sentinel starts the failover (+try-failover)"),
      ("+selected-slave", "Sentinel selects a replica (+selected-slave)"),
      ("+promoted-slave", "Sentinel sees the promotion (+promoted-slave)"),
      ("+switch-master", "Sentinel announces the new master (+switch-master)"),
    ]
    return shown.compactMap { channel, text in
      let prefix = channel == "+sdown" ? "master" : ""
      let event = events.first { $0.channel == channel && $0.payload.hasPrefix(prefix) }
      return event.map { Milestone(milliseconds: $0.milliseconds - killedAt, text: text) }
    }
  }

  func keyOwner() async throws -> KeyOwner {
    let master = try await lab.currentMaster()
    return { _ in master }
  }
}
