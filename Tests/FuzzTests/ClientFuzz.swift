// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import TestSupport
import Sessions
import Testing

/// Clients that send anything, alone and many at once, to a shard in front of an honest master.
/// Nothing may trap, each request has its one answer, in order, and nothing is kept of clients that
/// are gone.
final class ClientFuzz {
  private var random: SimulationRandom
  private let host: FuzzHost
  private let store = FakeStore()
  private var current: FakeMaster
  private var clients: [FuzzClient] = []
  private var clientCount = 0
  private var generation: UInt64 = 0
  private var problems: [String] = []
  /// What the clients that have left had reached.
  private var departed = Coverage()
  private let hasFailovers: Bool
  private let hasTypicalTraffic: Bool

  /// - Parameter isCompared: It is run again, and must say the same.
  init(seed: UInt64, isCompared: Bool = false) {
    random = SimulationRandom(state: seed)
    hasTypicalTraffic = TypicalTraffic.isUsed(seed: seed)
    hasFailovers = random.chance(50)
    var variation = SimulationRandom(state: random.next())
    host = FuzzHost(&random) { $0.vary(&variation) }
    if isCompared { host.rig.transcript = [] }
    current = FakeMaster(port: 7000, runID: "run-0", store: store)
    for _ in 0..<random.pick([1, 4, 12]) { arrive() }
    serve()
  }

  func run(steps: Int) -> FuzzOutcome {
    for _ in 0..<steps where problems.isEmpty && host.problems.isEmpty { step() }
    conclude()
    var coverage = host.coverage
    coverage += departed
    for client in clients { coverage += client.coverage }
    return FuzzOutcome(
      coverage: coverage, problems: problems + clients.flatMap(\.problems) + host.problems)
  }

  var transcript: [String] { host.rig.transcript ?? [] }

  // MARK: Steps

  private func step() {
    switch random.number(0...99) {
    case ..<35: talk()
    case ..<50: host.endTurn()
    case ..<65: withConnection { $1.run(limit: random.number(1...10)) }
    case ..<85:
      let limit = random.chance(60) ? Int.max : random.number(1...60)
      withConnection { host.rig.deliver($0, $1, limit: limit) }
    case ..<91: host.tick(Int64(random.number(1...60)))
    case ..<92: host.tick(random.pick([500, 2000, 20_000]))
    case ..<94: leave()
    case ..<95: arrive()
    case ..<96: host.processGone()
    case ..<97: toggleWritable()
    case ..<98: endInput()
    case ..<99: if hasFailovers { trouble() }
    default: host.pump()
    }
    for (_, connection) in host.rig.sortedConnections
    where connection.isGone && connection.outbox.isEmpty { host.rig.drop(connection) }
    for client in clients { client.receive() }
    problems += host.miscounts
  }

  private func talk() {
    guard let client = clients.randomElement(using: &random) else { return arrive() }
    if hasTypicalTraffic, random.chance(80) {
      client.planTypicalTraffic(&random)
    } else {
      client.think(&random)
    }
    let bytes = client.sent(&random)
    guard !bytes.isEmpty else { return }
    host.rig.push(client.connection, bytes)
  }

  private func withConnection(_ body: (LinkID, FakeConnection) -> Void) {
    guard let (id, connection) = host.rig.sortedConnections.randomElement(using: &random) else {
      return
    }
    body(id, connection)
  }

  private func arrive() {
    clientCount += 1
    let kind = random.pick([FuzzClient.Kind.plain, .plain, .plain, .wild, .garbage])
    clients.append(FuzzClient(kind, host.connect(), number: clientCount))
  }

  private func leave() {
    guard !clients.isEmpty else { return }
    let client = clients.remove(at: random.number(0...clients.count - 1))
    host.rig.leave(client.connection)
    problems += client.problems
    departed += client.coverage
  }

  private func toggleWritable() {
    guard let client = clients.randomElement(using: &random) else { return }
    host.rig.shard.clientWritable(
      client.connection.id, random.chance(60), nowMilliseconds: host.rig.now)
  }

  private func endInput() {
    guard let client = clients.randomElement(using: &random), random.chance(30) else { return }
    client.end()
    host.rig.shard.clientInputEnded(client.connection.id, nowMilliseconds: host.rig.now)
  }

  // MARK: The master

  private func serve() {
    generation += 1
    current.checksArity = true
    current.digest = { ScriptReplies.digests[$0] ?? FakeConnection.digest(of: $0) }
    current.scriptAnswer = { [unowned self] command in
      ScriptReplies.reply(to: command, odd: 0, &random).map { value in
        var bytes: [UInt8] = []
        bytes.write(value, .two)
        return bytes
      }
    }
    host.rig.masters[current.port] = current
    announce()
  }

  private func announce(
    _ state: MasterView.State = .serving(isProvisional: false), fence: Fence? = nil
  ) {
    host.masterChanged(
      MasterView(
        generation: generation, address: NodeAddress(host: "127.0.0.1", port: current.port),
        runID: current.runID, state: state, fence: fence, replicaCount: 2,
        failoverNumber: generation))
  }

  /// As a failover brings it, without a loss.
  private func trouble() {
    switch random.number(0...5) {
    case 0:
      current.role = "slave"
      let port = current.port + 1
      current = FakeMaster(port: port, runID: "run-\(port)", store: store)
      serve()
    case 1:
      announce(
        fence: Fence(number: 1, reason: "a failover", sinceMilliseconds: host.rig.now))
    case 2: announce(.waiting(reason: "no answer"))
    case 3: withConnection { $1.end() }
    default: announce()
    }
  }

  // MARK: The end

  private func conclude() {
    announce()
    for client in clients {
      host.rig.shard.clientWritable(client.connection.id, true, nowMilliseconds: host.rig.now)
    }
    // Longer than any request may wait, in steps that grow.
    for step in [20, 100, 500, 2000, 10_000] as [Int64] {
      for _ in 0..<80 where !clients.allSatisfy({ $0.isOwedNothing || $0.connection.isClosed }) {
        finishSending()
        host.advance(step, step: step)
        for client in clients { client.receive() }
      }
    }
    if let late = clients.first(where: { !$0.isOwedNothing && !$0.connection.isClosed }) {
      problems.append(
        "client \(late.connection.id) hangs (\(late.state)): \(host.rig.shard.leftovers)")
    }
    for client in clients { client.conclude() }
    for client in clients { host.rig.leave(client.connection) }
    host.advance(60_000, step: 2000)
    problems += host.leftovers
  }

  private func finishSending() {
    for client in clients {
      let bytes = client.sent(&random)
      if !bytes.isEmpty { host.rig.push(client.connection, bytes) }
    }
    // What blocks for ever here would be served by somebody's push.
    for connection in current.readyConnections {
      guard let key = connection.blockedOn, key != FakeConnection.wait else { continue }
      connection.blockedOn = nil
      connection.outbox.writeNullArray(connection.version)
    }
  }
}

@Suite struct ClientFuzzTests {
  @Test func nothingThatAClientSendsEndsTheDaemon() async {
    let regressions: [UInt64] = [
      176_732_764_499_357,  // Reads before a waiting write were retried without a pause.
      // These three failed in hour-long runs.
      66_304_597_610_947, 26_183_727_183_983, 26_183_727_184_230,
    ]
    let required =
      [
        "reply delivered", "push delivered", "reply order checked", "protocol error",
        "command forwarded", "command answered locally", "command refused", "command retried",
        "UNCERTAIN", "NOMASTER", "OVERLOADED", "failover followed", "console command",
        "lock script answered", "driver lock taken", "EXEC completed",
      ]
      + ["CREATE", "GET", "SET", "DESTROY", "LOCK", "UNLOCK", "LOGOUTALL"].map {
        "SESSION.\($0) completed"
      }
    await FuzzRun(
      target: .client, rounds: 24, regressions: regressions, required: required,
      rare: SessionCommand.all.map { "\($0.name) completed" }
    ).run { ClientFuzz(seed: $0).run(steps: 600) }
  }

  /// The same events give the same bytes, or a seed that failed would not fail again.
  @Test func aSeedSaysTheSameTwice() async {
    for seed in TestRun.seeds(1...40) {
      await Task.yield()
      let runs = (0..<2).map { _ in
        let fuzz = ClientFuzz(seed: seed, isCompared: true)
        _ = fuzz.run(steps: 300)
        return fuzz.transcript
      }
      #expect(!runs[0].isEmpty, "HOLDFAST_SEED=\(seed)")
      let difference = zip(runs[0], runs[1]).first { $0 != $1 }
      let first = difference.map { "\($0.0.prefix(300)) and \($0.1.prefix(300))" } ?? ""
      #expect(
        runs[0].count == runs[1].count && difference == nil, "HOLDFAST_SEED=\(seed) says \(first)")
    }
  }
}
