// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Scenarios
import Synchronization
import TestSupport

/// Applies a scenario's faults to real servers.
final class FaultInjector: Sendable {
  /// A relay that drops the traffic from one source address.
  private struct Cut {
    let relay: Relay
    let source: String

    func isSame(as other: Cut) -> Bool { relay === other.relay && source == other.source }
  }

  private let servers: ScenarioServers
  private let daemon: Daemon
  /// Overlapping faults can hold the same cut, so it is listed once for each of them.
  private let cuts = Mutex<[Cut]>([])
  private let isOperatorBusy = Mutex(false)
  /// See ``ScenarioRun/unmovedKeys``.
  let unmovedKeys = Mutex<Set<String>>([])

  init(_ servers: ScenarioServers, _ daemon: Daemon) {
    self.servers = servers
    self.daemon = daemon
  }

  /// Starts the fault, and ends it after its duration. An open slot stays open.
  func inject(_ fault: Scenario.Fault, master: Node, replicas: [Node]) async throws {
    var node = fault.kind.impairsReplica ? replicas[fault.index] : master
    if fault.kind == .killSentinel { node = servers.sentinels[fault.index] }
    switch fault.kind {
    case .killMaster, .killReplica, .killSentinel:
      // The relays must refuse connections, as the dead process's host would.
      for relay in relays(of: node) { relay.mode = .refuse }
      await node.kill()
      guard try await outlast(fault) else { return }
      try await node.restart()
      for relay in relays(of: node) { relay.mode = .pass }
    case .silenceMaster, .silenceReplica:
      node.freeze()
      if try await outlast(fault) { node.thaw() }
    case .isolateMaster:
      let peers = (servers.shards.joined() + servers.sentinels).filter { $0 !== master }
      let cuts = peers.flatMap { peer in
        self.cuts(relays(of: master), from: peer.source)
          + self.cuts(relays(of: peer), from: master.source)
      }
      try await hold(cuts, for: fault)
    case .isolateReplica: throw LabError.failed("no host can leave the loopback network")
    case .cutHost: try await hold(cuts([master.relay], from: Topology.clientSource), for: fault)
    case .lagReplica: try await hold(cuts([master.relay], from: node.source), for: fault)
    // The other faults of the round can make the following ones fail.
    case .resetConnections: _ = try? await master.query(["CLIENT", "KILL", "TYPE", "normal"])
    case .switchover:
      let shard = servers.cluster == nil ? [] : ["--master", "\(master.endpoint)"]
      let arguments = ["switchover", "--yes", "--now", "--socket", daemon.socketPath] + shard
      try await asOperator {
        _ = try? await runProgram(Program.find("holdfast"), arguments, in: TestDirectory())
      }
    case .openSlot:
      try await asOperator {
        let keys = try? await ScenarioMigration(servers: servers, fault: fault).begin()
        unmovedKeys.withLock { $0.formUnion(keys ?? []) }
      }
      _ = try await outlast(fault)
    }
  }

  /// Runs one operation at a time, because the manual forbids starting a migration during a
  /// switchover.
  private func asOperator(_ operation: () async -> Void) async throws {
    func begin(_ isBusy: inout Bool) -> Bool {
      defer { isBusy = true }
      return !isBusy
    }
    while !isOperatorBusy.withLock({ begin(&$0) }) { try await Task.sleep(for: .milliseconds(10)) }
    await operation()
    isOperatorBusy.withLock { $0 = false }
  }

  /// Waits for the fault's duration. Returns false immediately if the fault never ends.
  private func outlast(_ fault: Scenario.Fault) async throws -> Bool {
    guard let duration = fault.durationMilliseconds else { return false }
    try await Task.sleep(for: .milliseconds(duration))
    return true
  }

  private func relays(of node: Node) -> [Relay] {
    [node.relay, servers.cluster?.busRelay(of: node)].compactMap { $0 }
  }

  private func cuts(_ relays: [Relay?], from source: String?) -> [Cut] {
    relays.compactMap { relay in
      relay.flatMap { relay in source.map { Cut(relay: relay, source: $0) } }
    }
  }

  private func hold(_ added: [Cut], for fault: Scenario.Fault) async throws {
    cuts.withLock { cuts in
      cuts += added
      for cut in added { cut.relay.cutSources.insert(cut.source) }
    }
    _ = try await outlast(fault)
    cuts.withLock { cuts in
      for cut in added {
        if let index = cuts.firstIndex(where: cut.isSame) { cuts.remove(at: index) }
        if !cuts.contains(where: cut.isSame) { cut.relay.cutSources.remove(cut.source) }
      }
    }
  }
}
