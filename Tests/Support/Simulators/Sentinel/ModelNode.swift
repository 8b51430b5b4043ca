// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit

@testable import Proxy

/// A Redis of the modelled deployment: role, data and replication history.
final class ModelNode {
  let server: FakeMaster
  /// The host of each node of the deployment, by port. The default is the loopback address.
  private let hosts: [Int: String]
  private(set) var isAlive = true
  /// The node that it copies; nil for a master.
  private(set) var master: Int?
  /// Whether a partition separates it from the other nodes and the sentinels, but not the host.
  private(set) var isIsolated = false
  /// Whether it stays linked to its master without receiving anything.
  var isLagging = false
  /// Whether the process is stopped or blocked. Its kernel still acknowledges packets.
  private(set) var isFrozen = false { didSet { server.isFrozen = isFrozen || isPaused } }
  /// `CLIENT PAUSE`: commands wait, while replication continues.
  var isPaused = false {
    didSet {
      server.isFrozen = isFrozen || isPaused
      if oldValue, !isPaused, isResponsive { runWaiting() }
    }
  }
  /// `CLIENT PAUSE WRITE` on a master that rejects writes anyway: the sentinels' messages wait.
  var isWritePaused = false
  /// Whether its host is off the network, so that nothing is refused or acknowledged.
  var isHostLost = false
  var isLoading = false
  /// Whether a daemon holds it after a restart. Only its cluster bus still works.
  var isHeld = false { didSet { if isHeld != oldValue { isPaused = isHeld } } }
  var isDiskFull = false
  /// `replica-priority`.
  var priority = 100
  /// For controls: the servers promote it whatever it lacks, and the daemon cannot know that.
  var isFavored = false
  /// Whether its file lacks `replicaof`, so that its next start makes it a master.
  var isRoleUnsaved = false
  private var history: String
  private var formerHistory = ""
  private var formerEnd = -1
  private var lives = 0
  /// Since when it is no master any more.
  private(set) var demotedMilliseconds: Int64 = .min
  /// A replica's connection to its master; it has what the master has from then on.
  private(set) var isLinked = true
  private var linkedAt: Int64 = .min
  /// When it last took what its master holds.
  private var copiedAt: Int64 = .min
  /// What arrived while it was frozen.
  private var waiting: [() -> Void] = []
  /// What it held a moment ago, for replicas that lag.
  private var past: [(time: Int64, values: [Int: [String: String]], executed: [String])] = []

  init(port: Int, master: Int?, hosts: [Int: String] = [:]) {
    self.hosts = hosts
    server = FakeMaster(port: port, runID: "run-\(port)-0")
    self.master = master
    history = "history-\(master ?? port)"
    server.role = master == nil ? "master" : "slave"
  }

  var port: Int { server.port }
  var address: NodeAddress { address(of: port) }
  var isMaster: Bool { master == nil }
  var offset: Int { server.store.executed.count }
  var isResponsive: Bool { isAlive && !isFrozen && !isIsolated }
  var probeFailure: ProbeFailure? {
    isHostLost || isFrozen || isHeld ? .timedOut : isAlive ? nil : .refused
  }

  func address(of port: Int) -> NodeAddress {
    NodeAddress(host: hosts[port] ?? "127.0.0.1", port: port)
  }

  func identity(replicas: Int) -> NodeIdentity {
    var identity = NodeIdentity(
      role: server.role, runID: server.runID, offset: UInt64(offset), replicationID: history,
      secondReplicationID: formerHistory, secondOffset: Int64(formerEnd),
      master: master.map(address(of:)),
      isLinkedToMaster: master != nil && isLinked, replicaCount: replicas)
    identity.priority = priority
    return identity
  }

  // MARK: Replication

  func remember(at now: Int64) {
    past.append((now, server.store.values, server.store.executed))
    if past.count > 200 { past.removeFirst(100) }
  }

  /// Whether a partial resync is possible (`replication.c`, `masterTryPartialResynchronization`).
  func canContinue(from master: ModelNode) -> Bool {
    history == master.history && offset <= master.offset
      || history == master.formerHistory && offset < master.formerEnd
  }

  /// Replaces its data. An append-only file or an unfinished resync has no replication history.
  func load(_ snapshot: FakeStore.Snapshot) {
    (server.store.snapshot, server.store.executed) = (snapshot, [])
    (history, formerHistory, formerEnd) = ("loaded-\(port)-\(lives)", "", -1)
  }

  func linkLost() { isLinked = false }

  func link(at time: Int64) {
    isLinked = true
    linkedAt = time
  }

  /// Whether it has copied its master since it was linked: to be linked is not enough.
  var isInSync: Bool { isLinked && copiedAt >= linkedAt }

  /// Takes what its master held so long ago.
  func copy(_ other: ModelNode, lagMilliseconds: Int64, at now: Int64) {
    guard isLinked, !isLagging, now >= linkedAt else { return }
    copiedAt = now
    guard lagMilliseconds > 0 else {
      server.store.snapshot = other.server.store.snapshot
      server.store.executed = other.server.store.executed
      history = other.history
      return
    }
    guard let state = other.past.last(where: { $0.time <= now - lagMilliseconds }) else { return }
    server.store.values = state.values
    server.store.executed = state.executed
    history = other.history
  }

  // MARK: What happens to it

  /// `REPLICAOF NO ONE` or an election. Only Sentinel also disconnects the clients.
  func promote(disconnectsClients: Bool = true) {
    guard !isMaster else { return }
    formerHistory = history
    formerEnd = offset + 1
    history = "history-\(port)-\(lives)-\(offset)"
    become(nil, disconnectsClients)
  }

  func follow(_ port: Int, at now: Int64, disconnectsClients: Bool = true) {
    guard port != self.port, master != port else { return }
    if isMaster { demotedMilliseconds = now }
    become(port, disconnectsClients)
  }

  private func become(_ master: Int?, _ disconnectsClients: Bool) {
    self.master = master
    isLinked = false
    server.role = master == nil ? "master" : "slave"
    past = []
    for connection in server.readyConnections where disconnectsClients { connection.end() }
  }

  func freeze() { isFrozen = true }

  func isolate() { isIsolated = true }

  /// Ends a freeze or a partition.
  func thaw() {
    (isFrozen, isIsolated) = (false, false)
    runWaiting()
  }

  private func runWaiting() {
    let due = waiting
    waiting = []
    for run in due { run() }
  }

  /// A command that arrives while it is frozen is executed as it goes on.
  func whenResponsive(_ run: @escaping () -> Void) {
    guard isAlive else { return }
    if isResponsive, !isPaused { run() } else { waiting.append(run) }
  }

  func kill() {
    isAlive = false
    isHeld = false
    (isFrozen, isPaused, isLoading) = (false, false, false)
    waiting = []
    for connection in server.readyConnections { connection.end() }
  }

  /// Comes back as what its configuration says.
  func restart() {
    guard !isAlive else { return }
    isAlive = true
    lives += 1
    server.runID = "run-\(port)-\(lives)"
    server.scripts = []
    if isRoleUnsaved { become(nil, false) }
    isRoleUnsaved = false
  }
}
