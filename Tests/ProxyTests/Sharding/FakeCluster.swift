// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Three fake masters that redirect as cluster nodes do, and a worker that follows them.
///
/// The keys `{b}…`, `{c}…` and `{a}…` start on the shards 0, 1 and 2.
final class FakeCluster {
  let rig: Rig
  private(set) var masters = (0..<3).map { FakeMaster(port: 7000 + $0, runID: "run-\($0)") }
  /// The true owner of each slot. The worker learns it from ``publish()``.
  private var slots = FakeCluster.thirds
  /// The shard that is importing each open slot.
  private(set) var importers: [HashSlot: Int] = [:]
  var isDown = false
  var unavailable: Set<Int> = []
  private(set) var reports: [ClusterReport] = []
  private(set) var redirectCounts: [String: Int] = [:]
  private var generations: [UInt64] = [1, 1, 1]
  private var asking: Set<ObjectIdentifier> = []
  private var transactionKeys: [ObjectIdentifier: [String]] = [:]

  private static let thirds = (0..<HashSlot.count).reduce(into: SlotMap()) {
    $0[$1] = $1 * 3 / HashSlot.count
  }

  init(
    foldsDatabases: Bool = false, isPublished: Bool = true,
    _ change: (inout ProxyConfiguration) -> Void = { _ in }
  ) {
    rig = Rig {
      $0.cluster = ClusterOptions(foldsDatabases: foldsDatabases)
      change(&$0)
    }
    rig.onClusterReport = { [unowned self] in reports.append($0) }
    for shard in masters.indices { install(masters[shard], as: shard) }
    if isPublished { publish() }
  }

  func publish() {
    let shards = masters.enumerated().map { shard, master in
      MasterView(
        generation: generations[shard], address: NodeAddress(host: "127.0.0.1", port: master.port),
        runID: master.runID,
        state: unavailable.contains(shard)
          ? .waiting(reason: "shard \(shard) is down") : .serving(isProvisional: false),
        replicaCount: 1, heardMilliseconds: rig.now)
    }
    rig.shard.clusterChanged(ClusterView(shards: shards, slots: slots), nowMilliseconds: rig.now)
    rig.pump()
  }

  func owner(of key: String) -> Int { slots[HashSlot(key: key.utf8).index] ?? 0 }

  /// Returns a session id that is not on the shard of the global epoch.
  func sessionID() throws -> String {
    let ids: [String] = (0..<100).map { "session-on-another-shard-\($0)" }
    let epochShard = owner(of: "sessions:epoch")
    let found = ids.first { owner(of: $0) != epochShard }
    return try #require(found)
  }

  func value(of key: String) -> String? {
    masters.compactMap { $0.store.values[0]?[key] }.first
  }

  // MARK: Faults

  func kill(_ shard: Int) {
    let master = masters[shard]
    rig.masters[master.port] = nil
    rig.cut(master)
    unavailable.insert(shard)
    publish()
  }

  /// Replaces a shard's master with a replica that has all of its data.
  func promote(_ shard: Int) {
    generations[shard] += 1
    let port = masters[shard].port + 10
    masters[shard] = FakeMaster(port: port, runID: "run-\(port)", store: masters[shard].store)
    install(masters[shard], as: shard)
    unavailable.remove(shard)
  }

  /// Adds a master without slots.
  func addShard() {
    let shard = masters.count
    masters.append(FakeMaster(port: 7000 + shard, runID: "run-\(shard)"))
    generations.append(1)
    install(masters[shard], as: shard)
  }

  func open(slotOf key: String, to shard: Int) { importers[HashSlot(key: key.utf8)] = shard }

  func migrate(_ key: String) {
    guard let importer = importers[HashSlot(key: key.utf8)],
      let value = masters[owner(of: key)].store.values[0]?.removeValue(forKey: key)
    else { return }
    masters[importer].store.values[0, default: [:]][key] = value
  }

  /// Moves the remaining keys of an open slot, and assigns it to the importing shard.
  func close(slotOf key: String) {
    let slot = HashSlot(key: key.utf8)
    for other in (masters[owner(of: key)].store.values[0] ?? [:]).keys
    where HashSlot(key: other.utf8) == slot { migrate(other) }
    if let importer = importers.removeValue(forKey: slot) { slots[slot.index] = importer }
  }

  func move(slotOf key: String, to shard: Int) {
    open(slotOf: key, to: shard)
    close(slotOf: key)
  }

  func unassign(slotOf key: String) { slots[HashSlot(key: key.utf8).index] = nil }

  // MARK: The nodes

  private func install(_ master: FakeMaster, as shard: Int) {
    rig.masters[master.port] = master
    master.fault = { [unowned self] in decide($0.split(separator: " ").map(String.init), $1, shard)
    }
  }

  private func decide(_ command: [String], _ connection: FakeConnection, _ shard: Int) -> Fault? {
    let id = ObjectIdentifier(connection)
    let isAsking = asking.contains(id)
    var keys = Self.keys(of: command)
    switch command[0] {
    case "ASKING":
      asking.insert(id)
      return .bytes(Array("+OK\r\n".utf8), isLast: false)
    case "MULTI":
      transactionKeys[id] = []
      return nil
    case "EXEC": keys = transactionKeys.removeValue(forKey: id) ?? []
    default: transactionKeys[id]? += keys
    }
    if connection.queued == nil || command[0] == "EXEC" { asking.remove(id) }
    guard let text = redirect(keys, at: shard, of: connection.master, isAsking: isAsking) else {
      return command[0] == "EXISTS" ? .bytes(Array(":0\r\n".utf8), isLast: false) : nil
    }
    redirectCounts[String(text.prefix { $0 != " " }), default: 0] += 1
    if command[0] == "EXEC" { (connection.queued, connection.watched) = (nil, [:]) }
    return .error(text)
  }

  private func redirect(_ keys: [String], at shard: Int, of master: FakeMaster, isAsking: Bool)
    -> String?
  {
    guard let first = keys.first else { return nil }
    let slot = HashSlot(key: first.utf8)
    guard keys.allSatisfy({ HashSlot(key: $0.utf8) == slot }) else { return ErrorReply.crossSlot }
    if isDown { return "CLUSTERDOWN The cluster is down" }
    let tryAgain = "TRYAGAIN Multiple keys request during rehashing of slot"
    let missing = Set(keys).count { master.store.values[0]?[$0] == nil }
    if importers[slot] == shard, isAsking {
      return Set(keys).count > 1 && missing > 0 ? tryAgain : nil
    }
    let owner = masters[owner(of: first)]
    guard owner === master else { return "MOVED \(slot) 127.0.0.1:\(owner.port)" }
    guard let importer = importers[slot], missing > 0 else { return nil }
    return missing < Set(keys).count ? tryAgain : "ASK \(slot) :\(masters[importer].port)"
  }

  private static func keys(of command: [String]) -> [String] {
    let reader = CommandReader()
    return reader.withArguments(.command(command)) { arguments in
      var keys: [String] = []
      guard let index = reader.table.find(arguments) else { return keys }
      reader.table.forEachKey(of: index, arguments: arguments) {
        keys.append(String(decoding: $0, as: UTF8.self))
      }
      return keys
    }
  }
}
