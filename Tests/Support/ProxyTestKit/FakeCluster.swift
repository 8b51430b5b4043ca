// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP
import Testing

/// Three fake masters that redirect as cluster nodes do, and a worker that follows them.
///
/// The keys `{b}…`, `{c}…` and `{a}…` start on the shards 0, 1 and 2.
package final class FakeCluster {
  package let rig: Rig
  package private(set) var masters = (0..<3).map { FakeMaster(port: 7000 + $0, runID: "run-\($0)") }
  /// The true owner of each slot. The worker learns it from ``publish()``.
  private var slots = FakeCluster.thirds
  /// The shard that is importing each open slot.
  package private(set) var importers: [HashSlot: Int] = [:]
  package var isDown = false
  package var unavailable: Set<Int> = []
  /// The unavailable shards that cannot fail over.
  package var lost: Set<Int> = []
  /// The shards whose last promotion was a switchover.
  package var switchedOver: Set<Int> = []
  /// The shards whose first master has not been verified yet.
  package var unverified: Set<Int> = []
  package var halfOpenSlots = SlotSet()
  package private(set) var reports: [ClusterReport] = []
  package private(set) var redirectCounts: [String: Int] = [:]
  private var generations: [UInt64] = [1, 1, 1]
  private let prepare: (FakeMaster) -> Void

  private static let thirds = (0..<HashSlot.count).reduce(into: SlotMap()) {
    $0[$1] = $1 * 3 / HashSlot.count
  }

  package convenience init(
    foldsDatabases: Bool = false, isPublished: Bool = true,
    _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) {
    let rig = Rig {
      $0.cluster = ClusterOptions(foldsDatabases: foldsDatabases)
      change(&$0)
    }
    self.init(rig)
    if isPublished { publish() }
  }

  /// - Parameters:
  ///   - rig: A rig whose worker is configured for a cluster.
  ///   - prepare: Sets up each new master. Its `fault` takes precedence over redirects.
  package init(_ rig: Rig, prepare: @escaping (FakeMaster) -> Void = { _ in }) {
    self.rig = rig
    self.prepare = prepare
    rig.onClusterReport = { [unowned self] in reports.append($0) }
    for shard in masters.indices { install(masters[shard], as: shard) }
  }

  package func publish() {
    announce()
    rig.pump()
  }

  /// Gives the worker the current view without running the event loop.
  package func announce() {
    var shards = masters.enumerated().map { shard, master in
      MasterView(
        generation: generations[shard], address: NodeAddress(host: "127.0.0.1", port: master.port),
        runID: master.runID,
        state: unavailable.contains(shard)
          ? .waiting(reason: "shard \(shard) is down") : .serving(isProvisional: false),
        heardMilliseconds: rig.now)
    }
    for shard in shards.indices {
      shards[shard].setHealthyReplicas(FakeMaster.replicas(count: 2), isCluster: true)
    }
    for shard in lost {
      shards[shard].state = .failoverImpossible(reason: "shard \(shard) is lost")
    }
    for shard in unverified { shards[shard].state = .waiting(reason: "not verified yet") }
    for shard in switchedOver { shards[shard].isFormerMasterResponsive = true }
    var view = ClusterView(shards: shards, slots: slots)
    view.halfOpenSlots = halfOpenSlots
    rig.worker.clusterChanged(view, nowMilliseconds: rig.now)
  }

  package func owner(of key: String) -> Int { slots[HashSlot(key: key.utf8).index] ?? 0 }

  /// Returns a session id that is not on the shard of the global epoch.
  package func sessionID() throws -> String {
    let ids: [String] = (0..<100).map { "session-on-another-shard-\($0)" }
    let epochShard = owner(of: "sessions:epoch")
    let found = ids.first { owner(of: $0) != epochShard }
    return try #require(found)
  }

  package func value(of key: String) -> String? {
    masters.compactMap { $0.store.values[0]?[key] }.first
  }

  // MARK: Faults

  package func kill(_ shard: Int) {
    let master = masters[shard]
    rig.masters[master.port] = nil
    rig.cut(master)
    unavailable.insert(shard)
    publish()
  }

  /// Replaces a shard's master with a replica that has all of its data.
  package func promote(_ shard: Int) {
    generations[shard] += 1
    let port = masters[shard].port + 10
    masters[shard] = FakeMaster(port: port, runID: "run-\(port)", store: masters[shard].store)
    install(masters[shard], as: shard)
    unavailable.remove(shard)
  }

  /// Adds a master without slots.
  package func addShard() {
    let shard = masters.count
    masters.append(FakeMaster(port: 7000 + shard, runID: "run-\(shard)"))
    generations.append(1)
    install(masters[shard], as: shard)
  }

  package func open(slotOf key: String, to shard: Int) {
    importers[HashSlot(key: key.utf8)] = shard
  }

  func isOpen(slotOf key: String) -> Bool { importers[HashSlot(key: key.utf8)] != nil }

  package func migrate(_ key: String) {
    guard let importer = importers[HashSlot(key: key.utf8)],
      let value = masters[owner(of: key)].store.values[0]?.removeValue(forKey: key)
    else { return }
    masters[importer].store.values[0, default: [:]][key] = value
  }

  /// Moves the remaining keys of an open slot, and assigns it to the importing shard.
  package func close(slotOf key: String) {
    let slot = HashSlot(key: key.utf8)
    for other in (masters[owner(of: key)].store.values[0] ?? [:]).keys
    where HashSlot(key: other.utf8) == slot { migrate(other) }
    if let importer = importers.removeValue(forKey: slot) { slots[slot.index] = importer }
  }

  package func move(slotOf key: String, to shard: Int) {
    open(slotOf: key, to: shard)
    close(slotOf: key)
  }

  package func unassign(slotOf key: String) { slots[HashSlot(key: key.utf8).index] = nil }

  // MARK: The nodes

  private func install(_ master: FakeMaster, as shard: Int) {
    rig.masters[master.port] = master
    prepare(master)
    let own = master.fault
    master.fault = { [unowned self] line, connection in
      if let fault = own?(line, connection) { return fault }
      let fault = connection.redirect { route($0, at: shard, of: connection.master) }
      if case .error(let text) = fault {
        redirectCounts[String(text.prefix { $0 != " " }), default: 0] += 1
      }
      guard fault == nil, line.hasPrefix("EXISTS "), connection.queued == nil else { return fault }
      return .bytes(Array(":0\r\n".utf8), isLast: false)
    }
  }

  private func route(_ slot: HashSlot, at shard: Int, of master: FakeMaster) -> SlotRoute {
    if isDown { return .down }
    let owner = masters[slots[slot.index] ?? 0]
    guard owner !== master else {
      return .owned(migratingTo: importers[slot].map { masters[$0].port })
    }
    return .foreign(owner: owner.port, isImporting: importers[slot] == shard)
  }
}
