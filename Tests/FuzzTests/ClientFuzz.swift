// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import TestSupport
import Sessions

/// Clients that send anything, alone and many at once, to a worker in front of an honest master.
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
  init(seed: UInt64, isCluster: Bool = false, isCompared: Bool = false, usesFastPaths: Bool = true)
  {
    random = SimulationRandom(state: seed)
    hasTypicalTraffic = TypicalTraffic.isUsed(seed: seed)
    hasFailovers = random.chance(50)
    var variation = SimulationRandom(state: random.next())
    host = FuzzHost(&random) {
      $0.vary(&variation, isCluster: isCluster)
      $0.usesFastPaths = usesFastPaths
    }
    if isCompared { (host.rig.transcript, host.rig.replyLog) = ([], []) }
    current = FakeMaster(port: 7000, runID: "run-0", store: store)
    for _ in 0..<random.pick([1, 4, 12]) { arrive() }
    if isCluster { host.formCluster { [unowned self] in prepare($0) } } else { serve() }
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
  var replyLog: [[UInt8]]? { host.rig.replyLog }

  // MARK: Steps

  private func step() {
    switch random.number(0...99) {
    case ..<35: talk()
    case ..<50: host.endIteration()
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
    host.rig.worker.clientWritable(
      client.connection.id, random.chance(60), nowMilliseconds: host.rig.now)
  }

  private func endInput() {
    guard let client = clients.randomElement(using: &random), random.chance(30) else { return }
    client.end()
    host.rig.worker.clientInputEnded(client.connection.id, nowMilliseconds: host.rig.now)
  }

  // MARK: The master

  private func prepare(_ master: FakeMaster) {
    master.answerSessionScripts { [unowned self] in ScriptReplies.reply(to: $0, odd: 0, &random) }
  }

  private func serve() {
    generation += 1
    prepare(current)
    host.rig.masters[current.port] = current
    announce()
  }

  private func announce(
    _ state: MasterView.State = .serving(isProvisional: false), fence: Fence? = nil
  ) {
    var view = MasterView(
      generation: generation, address: NodeAddress(host: "127.0.0.1", port: current.port),
      runID: current.runID, state: state, fence: fence, failoverNumber: generation)
    view.setHealthyReplicas(FakeMaster.replicas(count: 2), isCluster: false)
    host.masterChanged(view)
  }

  /// As a failover brings it, without a loss.
  private func trouble() {
    guard host.cluster == nil else {
      if random.chance(20) { withConnection { $1.end() } }
      for _ in 0..<3 { host.disturbCluster() }
      return
    }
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
    if host.cluster == nil { announce() } else { host.healCluster() }
    for client in clients {
      host.rig.worker.clientWritable(client.connection.id, true, nowMilliseconds: host.rig.now)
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
        "client \(late.connection.id) hangs (\(late.state)): \(host.rig.worker.leftovers)")
    }
    for client in clients { client.conclude() }
    for client in clients { host.rig.leave(client.connection) }
    host.advance(60_000, step: 2000)
    // A pending revocation is retried until it is confirmed, so the last step may have begun one.
    for _ in 0..<10 where !host.leftovers.isEmpty { host.advance(100, step: 100) }
    problems += host.leftovers
  }

  private func finishSending() {
    for client in clients {
      let bytes = client.sent(&random)
      if !bytes.isEmpty { host.rig.push(client.connection, bytes) }
    }
    // What blocks for ever here would be served by somebody's push.
    for connection in (host.cluster?.masters ?? [current]).flatMap(\.readyConnections) {
      guard let key = connection.blockedOn, key != FakeConnection.wait else { continue }
      connection.blockedOn = nil
      connection.outbox.writeNullArray(connection.version)
    }
  }
}
