// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Wording

/// Copies all databases of a master to a cluster: first a survey that changes nothing, then the
/// copy. A repeated copy starts over, so keys that were deleted in between do not survive.
package struct ClusterMigration {
  package typealias Report = (_ step: String) -> Void

  /// How long replicas may lag after the last write.
  private static let replicationSecondsMax = 120

  /// What prevents the copy.
  package private(set) var problems: [String] = []
  package private(set) var warnings: [String] = []

  private let source: Source
  private let reader: KeyReader
  private let shards: [Shard]
  /// The index in `shards` for each hash slot.
  private let owners: [Int]
  private var capacities: [Capacity] = []
  private var bytes: Int64 = 0
  private var renamedCount = 0
  private var libraries: [String: [UInt8]] = [:]
  private var hasEarlierCopy = false

  /// Checks the servers and every key, without changing anything.
  package static func survey(
    _ request: MigrationRequest, report: Report
  ) async throws -> ClusterMigration {
    report("Connecting")
    var migration = try await ClusterMigration(try Endpoints(request))
    try await migration.checkSource(isDryRun: request.isDryRun)
    try await migration.checkCluster()
    // A real run happens during downtime, so it reports these problems immediately.
    guard request.isDryRun || migration.problems.isEmpty else {
      throw MigrationError(problems: migration.problems)
    }
    try await migration.checkKeys(report)
    return migration
  }

  private init(_ endpoints: Endpoints) async throws {
    let source = try await Source(endpoints)
    let shards = try await Shard.all(endpoints)
    var owners = [Int?](repeating: nil, count: HashSlot.count)
    for (index, shard) in shards.enumerated() {
      for slot in shard.slots.ranges.joined() { owners[slot] = index }
    }
    guard !owners.contains(nil) else {
      throw MigrationError(
        "Some hash slots of the cluster have no master. Check it with 'redis-cli --cluster check'.")
    }
    self.source = source
    self.shards = shards
    self.owners = owners.compactMap { $0 }
    reader = KeyReader(source, names: endpoints.keyNames)
    for shard in shards { capacities.append(try await Capacity(of: shard.server)) }
  }

  /// What the survey found, as lines of text.
  package var summary: String {
    var lines = ["Source \(source.server.address) (\(source.initial.product))"]
    for (database, count) in source.initial.keyCounts.sorted(by: { $0.key < $1.key }) {
      lines.append("  database \(database): \(counted(count, "key"))")
    }
    lines.append(
      "  about \(size(bytes: bytes)), new names for \(counted(renamedCount, "key")) of Holdfast")
    if !libraries.isEmpty { lines.append("  function libraries: \(libraries.count)") }
    lines.append(hasEarlierCopy ? "Cluster, with an earlier copy to replace" : "Cluster")
    for (shard, count) in zip(shards, capacities.map(\.keyCount)) {
      lines.append(
        "  \(shard.server.address) (\(shard.initial.product), "
          + "\(counted(shard.replicaCount, "replica"))) gets \(counted(count, "key"))")
    }
    return lines.map { clean($0) + "\n" }.joined()
  }

  // MARK: The survey

  private mutating func checkSource(isDryRun: Bool) async throws {
    if try await !reader.hasClusterKeyFormat() {
      problems.append(
        "The source does not use key format 2. Check sessions.database and sessions.prefix, and "
          + "run 'holdfast sessions upgrade --yes'.")
    }
    libraries = try await source.server.libraries()
    // A dry run asks too, so that a missing permission shows before the downtime.
    let hosts = try await source.server.daemonHosts()
    if !isDryRun { problems += Self.inUse("source", by: hosts) }
  }

  private mutating func checkCluster() async throws {
    let version = try await source.server.payloadVersion(source.initial)
    let (replaced, refusals) = try await earlierCopies()
    hasEarlierCopy = replaced.contains(true)
    problems += refusals
    for (shard, isReplaced) in zip(shards, replaced) {
      let name = shard.server.name
      if let version, let own = try await shard.server.payloadVersion(shard.initial),
        !DumpPayload.isReadable(version, by: own)
      {
        problems.append(
          "\(name) runs \(shard.initial.product), which cannot read the data of "
            + "\(source.initial.product). Use the source's server version, or a later one.")
      }
      for (library, code) in try await shard.server.libraries()
      where (libraries[library] ?? code) != code {
        problems.append(
          "\(name) has a different function library '\(library)'. Remove it with FUNCTION DELETE.")
      }
      if shard.replicaCount == 0 { warnings.append("\(name) has no replica.") }
      if shard.initial.replicaCount < shard.replicaCount {
        problems.append(
          "\(name) has a disconnected replica. Start it, or remove it with CLUSTER FORGET.")
      }
      do {
        try await shard.verifyWritable(replacing: isReplaced)
      } catch let error as MigrationError {
        problems.append(error.description)
      }
    }
  }

  /// Whether each shard holds an earlier copy, and why the cluster must not be changed.
  private func earlierCopies() async throws -> (replaced: [Bool], refusals: [String]) {
    var replaced: [Bool] = []
    var refusals: [String] = []
    var hosts: Set<String> = []
    for shard in shards {
      hosts.formUnion(try await shard.server.daemonHosts())
      let contents = try await shard.contents(source: source.initial)
      replaced.append(contents == .earlierCopy)
      if case .protected(let reason) = contents {
        refusals.append("\(shard.server.name) \(reason).")
      }
    }
    if !refusals.isEmpty {
      refusals.append(
        "If nothing in the cluster is needed, empty it with FLUSHALL on every master.")
    }
    return (replaced, Self.inUse("cluster", by: hosts) + refusals)
  }

  private static func inUse(_ side: String, by hosts: Set<String>) -> [String] {
    guard !hosts.isEmpty else { return [] }
    let list = hosts.sorted().joined(separator: ", ")
    return [
      "holdfastd is connected to the \(side) on these hosts: \(list). Run 'systemctl stop "
        + "holdfastd.socket holdfastd.service' there."
    ]
  }

  private mutating func checkKeys(_ report: Report) async throws {
    // The closure changes `self`, so the scan runs on a copy.
    let migration = self
    var conflicts = Conflicts()
    _ = try await migration.scan("Checking", report) { batch, copies in
      for (key, other) in try await reader.collisions(of: copies, in: batch.database) {
        conflicts.addCollision(of: key, in: batch.database, with: other)
      }
      for copy in copies {
        let (index, size) = (owner(of: copy.target), batch.sizes[copy.source] ?? 0)
        capacities[index].addKey(ofSize: size)
        if capacities[index].needsDump(ofSize: size),
          let record = try await reader.records(of: [copy], in: batch.database).first
        {
          capacities[index].addDump(record)
        }
        if copy.target != copy.source { renamedCount += 1 }
        if !copy.isSupported { conflicts.addUnsupportedUserKey() }
      }
      bytes &+= batch.bytes
      return batch.keys.count
    }
    problems += conflicts.problems
    problems += zip(shards, capacities).flatMap { $1.problems(of: $0.server.name) }
  }

  // MARK: The copy

  /// Returns the number of keys, once the cluster's masters and replicas have all of them.
  package func copy(report: Report) async throws -> Int {
    guard problems.isEmpty else { throw MigrationError(problems: problems) }
    try await source.verifyUnchanged()
    // The survey may have taken minutes, so the cluster is checked again before it is emptied.
    let refusals = try await earlierCopies().refusals
    guard refusals.isEmpty else { throw MigrationError(problems: refusals) }
    do {
      var markers: [CopyMarker] = []
      for shard in shards {
        markers.append(try await shard.claim(source: source.initial))
        let present = try await shard.server.libraries()
        let missing = libraries.filter { present[$0.key] != $0.value }
        _ = try await shard.server.ask(missing.map { command("FUNCTION LOAD", [$0.value]) })
      }
      let count = try await copyKeys(&markers, report)
      try await waitForReplicas(report)
      for (shard, marker) in zip(shards, markers) { try await shard.verify(marker) }
      try await source.verifyUnchanged()
      return count
    } catch let error as MigrationError {
      throw MigrationError(
        "\(error)\nThe copy is incomplete. Do not use the cluster until a run has succeeded.")
    }
  }

  private func copyKeys(_ markers: inout [CopyMarker], _ report: Report) async throws -> Int {
    try await scan("Copying", report) { batch, copies in
      var count = 0
      let records = try await reader.records(of: copies, in: batch.database)
      for (index, part) in Dictionary(grouping: records, by: { owner(of: $0.key) }) {
        count += try await shards[index].write(part, marker: &markers[index])
      }
      return count
    }
  }

  /// Scans the source and reports progress. `body` returns the number of keys that it handled in
  /// its batch, and the result is their sum.
  private func scan(
    _ verb: String, _ report: Report, _ body: (KeyReader.Batch, [KeyCopy]) async throws -> Int
  ) async throws -> Int {
    var done = 0
    var pinged = ContinuousClock.now
    try await reader.forEachBatch { batch in
      report(step(verb, done))
      try await keepShardsConnected(&pinged)
      done += try await body(batch, reader.copies(of: batch.keys, in: batch.database))
    }
    return done
  }

  private func waitForReplicas(_ report: Report) async throws {
    var seconds = 0
    for shard in shards {
      while try await !shard.isReplicated() {
        report("Waiting for the replicas of \(shard.server.address)")
        seconds += 1
        guard seconds < Self.replicationSecondsMax else {
          throw MigrationError("\(shard.server.name) has a replica that did not confirm the copy.")
        }
      }
    }
  }

  /// A node with `timeout` closes a connection that stays idle while the source is read.
  private func keepShardsConnected(_ pinged: inout ContinuousClock.Instant) async throws {
    guard ContinuousClock.now - pinged >= .seconds(1) else { return }
    for shard in shards { _ = try await shard.server.require(command("PING")) }
    pinged = .now
  }

  private func owner(of key: [UInt8]) -> Int { owners[HashSlot(key: key).index] }

  private func step(_ verb: String, _ done: Int) -> String {
    "\(verb) keys: \(done) of \(source.initial.keyCounts.values.reduce(0, &+))"
  }
}
