// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit

/// Apps append unique tokens to one key, while Redis executes and replies in random fragments. Each
/// reply gives its token's position, so the final value shows any duplicate, loss or wrong reply.
/// They also `SET` tokens, whose runs the master records.
final class ExactlyOnceSimulation {
  enum Fault: CaseIterable {
    /// The master dies after sending its replies, as the silent write makes it do.
    case crash
    case crashWithLostReplies, twoCrashes, rollback
    /// Redis can still execute what the connection has received.
    case brokenConnection
    case deletedStamps, noReplicas, outOfMemory, demotion, forbiddenCommand
  }

  private struct App {
    let client: FakeClient
    var commands: [String] = []
    var replies: [String] = []
  }

  private let shard: StampedShard
  var retriesBlindly = false
  private var apps: [App] = []
  private var random: SimulationRandom
  private var tokenCount = 0

  var rig: Rig { shard.rig }
  private var master: JournaledMaster { shard.master }
  private var isCluster: Bool { shard.isCluster }

  init(seed: UInt64, isCluster: Bool, isExactlyOnce: Bool = true, usesFastPaths: Bool = true) {
    random = SimulationRandom(state: seed)
    shard = StampedShard(isCluster: isCluster) {
      ($0.isExactlyOnce, $0.usesFastPaths) = (isExactlyOnce, usesFastPaths)
    }
    rig.replyLog = []
    apps = (0..<5).map { _ in App(client: rig.connect()) }
  }

  func run(_ faults: [Fault], rounds: Int) {
    for _ in 0..<rounds {
      // The replicas have the writer after this.
      rig.advance(300, step: 50)
      send(["SET warm 1"], by: 0)
      rig.pump()
      step(5...60)
      for _ in 0..<min(faults.count, random.number(1...3)) {
        inject(random.pick(faults))
        step(0...25)
      }
      (master.writeError, master.forbidden) = (nil, [])
    }
    rig.advance(3000, step: 100)
    for index in apps.indices { apps[index].replies += apps[index].client.replies() }
  }

  private func step(_ count: ClosedRange<Int>) {
    for _ in 0..<random.number(count) {
      sendRequest(by: random.number(0...apps.count - 1))
      rig.endIteration()
      for connection in master.server.readyConnections
      where random.chance(connection.isAbandoned ? 10 : 60) {
        connection.run(limit: random.number(1...12))
      }
      for (id, connection) in rig.sortedConnections where random.chance(60) {
        if !connection.outbox.isEmpty {
          rig.deliver(id, connection, limit: random.pick([3, 20, 9999, 9999]))
        }
        if connection.isGone { rig.drop(connection) }
      }
      rig.now += 5
      if random.chance(25) { rig.worker.tick(nowMilliseconds: rig.now) }
    }
  }

  private func sendRequest(by app: Int) {
    apps[app].replies += apps[app].client.replies()
    guard apps[app].commands.count - apps[app].replies.count <= app % 3 else { return }
    tokenCount += 2
    let (first, second) = ("APPEND log <\(tokenCount)>", "APPEND log <\(tokenCount + 1)>")
    let (set, next) = ("SET register <\(tokenCount)>", "SET register <\(tokenCount + 1)>")
    let requests = [
      [set], [set, next], ["MULTI", set, "EXEC"], [set, "RPUSH jobs job", second],
      [first], [first, second], [first, "GET log"], ["GET warm", first], [first, "GET", second],
      ["SET warm 1 NX", first, "GET log"], ["MULTI", first, "EXEC"],
      ["WATCH log", "MULTI", first, "EXEC"],
    ]
    send(random.pick(requests), by: app)
  }

  private func send(_ commands: [String], by app: Int) {
    apps[app].commands += commands
    rig.push(apps[app].client, Rig.bytes(commands))
  }

  private func inject(_ fault: Fault) {
    switch fault {
    case .crash:
      for (id, connection) in rig.sortedConnections { rig.deliver(id, connection) }
      failOver()
    case .crashWithLostReplies: failOver()
    case .twoCrashes, .rollback:
      let old = master
      failOver(isProvisional: fault == .rollback)
      if random.chance(50) { master.writeError = "NOREPLICAS Not enough good replicas to write." }
      step(0...25)
      failOver(to: fault == .rollback ? old.data : nil)
    case .brokenConnection:
      for (_, connection) in rig.sortedConnections where random.chance(50) {
        connection.isAbandoned = true
        rig.drop(connection)
      }
    case .deletedStamps: master.server.store.values[FakeConnection.stamps] = nil
    case .noReplicas: master.writeError = "NOREPLICAS Not enough good replicas to write."
    case .outOfMemory: master.writeError = "OOM command not allowed when used memory > 'maxmemory'."
    case .demotion: master.writeError = FakeConnection.readOnly
    case .forbiddenCommand: master.forbidden = [random.pick(["zadd", "zmscore", "client|reply"])]
    }
  }

  private func failOver(to data: JournaledMaster.Data? = nil, isProvisional: Bool = false) {
    master.server.isFrozen = true
    if random.chance(50) { rig.cut(master.server) }
    shard.failOver(to: data ?? random.pick(master.replicaStates), isProvisional: isProvisional)
    master.deniesStamps = retriesBlindly
  }

  // MARK: The oracle

  /// Without the errors of deliberately malformed commands and of a cluster's watched transactions.
  var errors: [String] {
    apps.flatMap { app in
      app.replies.indices.filter { !(isCluster && $0 >= 3 && app.commands[$0 - 3] == "WATCH log") }
        .map { app.replies[$0] }
    }.filter { $0.hasPrefix("-") && !$0.hasPrefix("-ERR wrong") }
  }

  var violations: [String] {
    let final = Self.positions(in: master.data[0]?["log"] ?? "")
    return final.filter { $0.value.count > 1 }.map { "\($0.key) ran twice" }
      + apps.flatMap { violations(of: $0, final) }
  }

  /// Each `SET` must run at most once, and as its reply says.
  var registerViolations: [String] {
    let runs = Self.positions(in: shard[JournaledMaster.registerLog] ?? "")
    var found = runs.filter { $0.value.count > 1 }.map { "\($0.key) ran twice" }
    for app in apps where app.commands.count == app.replies.count {
      for (index, command) in app.commands.enumerated() where command.hasPrefix("SET register") {
        let token = command.drop { $0 != "<" }.dropLast()
        let reply = app.replies[index + (app.commands[(index + 1)...].first == "EXEC" ? 1 : 0)]
        if !reply.hasPrefix("-UNCERTAIN"), reply.contains("+OK") != (runs[token] != nil) {
          found.append("\(token) ran \(runs[token]?.count ?? 0) times, but got \(reply)")
        }
      }
    }
    return found
  }

  private func violations(of app: App, _ final: [Substring: [Int]]) -> [String] {
    guard app.commands.count == app.replies.count else { return ["replies are missing"] }
    var (found, last) = ([String](), 0)
    for (index, command) in app.commands.enumerated() where command.hasPrefix("APPEND") {
      let next = app.commands[(index + 1)...].first
      let (token, reply) = (
        command.drop { $0 != "<" }.dropLast(), app.replies[index + (next == "EXEC" ? 1 : 0)]
      )
      let position = final[token]?.first
      if position ?? last < last { found.append("\(token) is out of order") }
      last = position ?? last
      guard !reply.hasPrefix("-UNCERTAIN") else { continue }
      let claimed = Int(reply.filter { !"[:]".contains($0) })
      if claimed != position { found.append("\(token) is at \(position ?? -1), but got \(reply)") }
      if next == "GET log", position != nil, !app.replies[index + 1].hasPrefix("-"),
        Self.positions(in: app.replies[index + 1])[token] != final[token]
      {
        found.append("the read behind \(token) saw a discarded run")
      }
    }
    return found
  }

  private static func positions(in log: String) -> [Substring: [Int]] {
    var (positions, end) = ([Substring: [Int]](), 0)
    for token in log.split(separator: ">") {
      end += token.utf8.count + 1
      positions[token, default: []].append(end)
    }
    return positions
  }
}
