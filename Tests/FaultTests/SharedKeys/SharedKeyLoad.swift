// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

/// One client of each daemon for each ``SharedKey``.
private final class SharedKeyLoad: Sendable {
  private let stop = Flag()
  /// How many of each client's writes were acknowledged.
  private let progress = Mutex<[Int: Int]>([:])

  static func run(on daemons: [Daemon], keys: [SharedKey], _ body: () async throws -> Void)
    async throws
  {
    let load = SharedKeyLoad()
    let clients = daemons.flatMap { daemon in keys.map { (daemon: daemon, key: $0) } }
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      for (number, client) in clients.enumerated() {
        tasks.addWatchedTask {
          try await load.write(client.key, through: client.daemon, as: number)
        }
      }
      defer { load.stop.set() }
      // The replicas then also have each daemon's registration, which its stamps need.
      try await load.waitForProgress(of: clients.indices)
      try await body()
      try await load.waitForProgress(of: clients.indices)
      load.stop.set()
      try await tasks.waitForAll()
    }
  }

  private func waitForProgress(of clients: Range<Int>) async throws {
    progress.withLock { $0 = [:] }
    try await eventually("writes to the shared keys by every client") {
      self.progress.withLock { counts in clients.allSatisfy { counts[$0, default: 0] >= 5 } }
    }
  }

  private func write(_ key: SharedKey, through daemon: Daemon, as number: Int) async throws {
    let guarantees = try await LabThread.run { try Guarantees(of: daemon) }
    let client = try await daemon.connect()
    var random = SeededGenerator(seed: UInt64(number))
    // Values are far apart, so an increment's reply shows which write preceded it.
    var value = Int64(number) * 1_000_000_000
    while !stop.isSet {
      value += 1000
      var commands: [KeyOperation.Command] = [
        .increment, .increment, .increment, .setIfAbsent(value), .setIfPresent(value),
      ]
      // Without stamps, the daemon may run these twice.
      if guarantees.isExactlyOnce { commands += [.set(value), .set(value), .delete] }
      let (command, sent) = (random.pick(commands), ContinuousClock.now)
      let reply = try await key.send(command, on: client)
      if let code = reply.errorWord {
        // The test's own load decides whether a pause may last until the deadline.
        let hasTimedOut = sent.duration(to: .now) >= guarantees.deadline
        expectInTime(
          hasTimedOut || code == "UNCERTAIN" && !command.survivesLostReply,
          "\(command) got \(reply)")
      } else {
        progress.withLock { $0[number, default: 0] += 1 }
      }
      try await Task.sleep(for: .milliseconds(random.number(in: 0..<60)))
    }
  }
}

/// Like `withLab`, while the daemon and a second one write the same keys. Each key's writes must be
/// linearizable.
func withSharedKeys(
  _ options: TopologyOptions = .recommended(), arguments: [String] = [],
  _ body: @Sendable (Topology, Daemon) async throws -> Void
) async throws {
  try await withLab(options, arguments: arguments) { lab, daemon in
    try await withDaemon(await Daemon.start(for: lab, arguments: arguments)) { other in
      let keys = [SharedKey("shared:0"), SharedKey("shared:1")]
      try await SharedKeyLoad.run(on: [daemon, other], keys: keys) { try await body(lab, daemon) }
      for key in keys { try await key.verify(on: lab.masterAgreed(with: daemon)) }
    }
  }
}

extension ClusterRig {
  /// Like `with`, while the daemon and a second one write the same key on each shard. Each key's
  /// writes must be linearizable.
  static func withSharedKeys(
    _ options: RedisCluster.Options = .recommended(),
    _ body: @Sendable (ClusterRig) async throws -> Void
  ) async throws {
    try await with(options) { rig in
      try await rig.withDaemons(2) { rigs in
        let keys = try rig.keys("shared").map(SharedKey.init)
        try await SharedKeyLoad.run(on: rigs.map(\.daemon), keys: keys) { try await body(rig) }
        let owner = try await rig.cluster.keyOwner()
        for key in keys { try await key.verify(on: owner(key.name)) }
      }
    }
  }
}
