// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import ProxyTestKit
import RESP
import Sessions
import TestSupport
import Testing

/// A Redis that answers nonsense, to the daemon's own commands as to those of clients, while
/// masters come and go and time jumps. Nothing may trap; and once Redis is honest again all are
/// served again.
final class RedisFuzz {
  private var random: SimulationRandom
  private let host: FuzzHost
  private var current: FakeMaster
  private var clients: [FakeClient] = []
  private var generation: UInt64 = 0
  private var failoverNumber: UInt64 = 0
  private let nonsense: MalformedRedisReplies
  private var problems: [String] = []
  private var coverage = Coverage()
  private let hasTypicalTraffic: Bool

  init(seed: UInt64, isCluster: Bool = false) {
    random = SimulationRandom(state: seed)
    hasTypicalTraffic = TypicalTraffic.isUsed(seed: seed)
    nonsense = MalformedRedisReplies(&random)
    var variation = SimulationRandom(state: random.next())
    host = FuzzHost(&random) { $0.vary(&variation, isCluster: isCluster) }
    current = FakeMaster(port: 7000, runID: "run-0")
    for _ in 0..<random.number(2...6) { clients.append(host.connect()) }
    if isCluster {
      host.formCluster { [unowned self] in prepare($0) }
    } else {
      serve(FakeMaster(port: 7001, runID: "run-1"))
    }
  }

  func run(steps: Int) -> FuzzOutcome {
    for _ in 0..<steps where problems.isEmpty && host.problems.isEmpty { step() }
    heal()
    coverage += host.coverage
    coverage += nonsense.coverage
    return FuzzOutcome(coverage: coverage, problems: problems + host.problems)
  }

  // MARK: Steps

  private func step() {
    switch random.number(0...99) {
    case ..<30: talk()
    case ..<42: host.endIteration()
    case ..<62: withConnection { $1.run(limit: random.number(1...6)) }
    case ..<84:
      let limit = random.chance(50) ? Int.max : random.number(1...40)
      withConnection { host.rig.deliver($0, $1, limit: limit) }
    case ..<90: host.tick(Int64(random.number(1...60)))
    case ..<91: host.tick(random.pick([1000, 60_000, 86_400_000, 100 * 365 * 86_400_000]))
    case ..<93: interject()
    case ..<95: if host.cluster == nil { changeView() } else { host.disturbCluster() }
    case ..<96: breakConnection()
    case ..<97: host.rig.isRefusing.toggle()
    case ..<98: replaceClient()
    case ..<99: host.processGone()
    default: host.pump()
    }
    for (_, connection) in host.rig.sortedConnections
    where connection.isGone && connection.outbox.isEmpty { host.rig.drop(connection) }
    problems += host.miscounts
  }

  private func talk() {
    guard let client = clients.randomElement(using: &random) else { return arrive() }
    if client.isClosed { return replaceClient() }
    var bytes: [UInt8] = []
    if hasTypicalTraffic, random.chance(80) {
      for request in TypicalTraffic.requests(&random) { bytes.writeCommand(request) }
    } else {
      for _ in 0..<random.number(1...4) { bytes.writeCommand(random.request()) }
    }
    host.rig.push(client, bytes)
    if !client.received.isEmpty { coverage.count("reply delivered") }
    client.received = []
  }

  private func withConnection(_ body: (LinkID, FakeConnection) -> Void) {
    guard let (id, connection) = host.rig.sortedConnections.randomElement(using: &random) else {
      return
    }
    body(id, connection)
  }

  /// What nobody asked for.
  private func interject() {
    withConnection { _, connection in
      let value = random.chance(50) ? .push([.text("message"), .text("c")]) : random.oddValue()
      connection.outbox += random.encoded(value, connection.version, harmed: 30)
      if random.chance(10) { connection.close() }
    }
  }

  private func breakConnection() {
    let leavesZombie = random.chance(50)
    withConnection { _, connection in
      if leavesZombie { connection.isAbandoned = true } else { connection.end() }
      host.rig.drop(connection, event: random.chance(50) ? .closed : .timedOut)
    }
  }

  private func arrive() { clients.append(host.connect()) }

  private func replaceClient() {
    if !clients.isEmpty {
      host.rig.leave(clients.remove(at: random.number(0...clients.count - 1)))
    }
    arrive()
  }

  // MARK: The control plane

  private func prepare(_ master: FakeMaster) {
    master.answerSessionScripts { [unowned self] in ScriptReplies.reply(to: $0, odd: 0, &random) }
    master.fault = { [unowned self] _, connection in
      if host.cluster != nil, let redirect = nonsense.redirect() { return redirect }
      return nonsense.fault(for: connection) { command, random in
        ScriptReplies.reply(to: command, odd: random.pick([5, 30]), &random)
      }
    }
  }

  private func serve(_ master: FakeMaster) {
    generation += 1
    current = master
    prepare(master)
    host.rig.masters[master.port] = master
    announce(.serving(isProvisional: false))
  }

  private func announce(_ state: MasterView.State, fence: Fence? = nil) {
    let replicas = nonsense.percent == 0 ? 2 : random.pick([0, 1, 2, 2, MasterRecord.countMax])
    var view = MasterView(
      generation: generation, address: NodeAddress(host: "127.0.0.1", port: current.port),
      runID: random.chance(95) ? current.runID : nil, state: state, fence: fence,
      failoverNumber: failoverNumber)
    view.setHealthyReplicas(FakeMaster.replicas(count: min(replicas, 3)), isCluster: false)
    view.replicaCount = replicas
    host.masterChanged(view)
  }

  private func changeView() {
    switch random.number(0...6) {
    case 0, 1:
      if random.chance(50) { failoverNumber += 1 }
      serve(FakeMaster(port: current.port + 1, runID: "run-\(current.port + 1)"))
    case 2: announce(.serving(isProvisional: true))
    case 3: announce(.waiting(reason: "no answer"))
    case 4: announce(.failoverImpossible(reason: "none is left"))
    case 5:
      let covered = random.pick([Int64.min, host.rig.now - 10, host.rig.now + 10])
      announce(
        .serving(isProvisional: random.chance(20)),
        fence: Fence(
          number: 1, reason: "a failover", sinceMilliseconds: host.rig.now,
          coveredMilliseconds: covered))
    default: announce(.serving(isProvisional: false))
    }
  }

  // MARK: The end

  /// Redis is honest again: who comes now is served, and nothing is kept of those who were there.
  private func heal() {
    nonsense.percent = 0
    host.rig.isRefusing = false
    if let cluster = host.cluster {
      cluster.masters.indices.forEach(cluster.promote)
      host.healCluster()
    } else {
      serve(FakeMaster(port: current.port + 1, runID: "run-last"))
    }
    host.advance(20_000, step: 500)
    for client in clients { host.rig.leave(client) }
    host.advance(120_000, step: 2000)
    let newcomer = host.rig.connect()
    newcomer.received = []
    host.rig.push(newcomer, "SET healed yes", "GET healed")
    host.advance(5000, step: 100)
    let replies = newcomer.replies()
    if replies != ["+OK", "yes"] { problems.append("not healed: \(replies)") }
    problems += host.leftovers
  }
}

@Suite struct RedisFuzzTests {
  @Test func noRedisReplyCrashesDaemon() async {
    let regressions: [UInt64] = [
      1,  // A client that left during a change and a wait for its turn was never removed.
      226_248_278_270_247,  // A command counter fell below zero, and the next command trapped.
    ]
    let required = [
      "reply delivered", "command retried", "UNCERTAIN", "NOMASTER", "failover followed",
      "lock script answered", "link closed", "link unreachable", "link silent", "link demoted",
      "link restarted", "link credentials", "nonsense reply to HELLO", "nonsense reply to INFO",
      "nonsense reply to EVALSHA",
    ]
    await FuzzRun(
      target: .redis, rounds: 32, regressions: regressions, required: required,
      rare: ["link busy", "nonsense reply to SCAN", "nonsense reply to EXEC"]
    ).run { RedisFuzz(seed: $0).run(steps: 600) }
  }

  @Test func noReplyCrashesAClusterWorker() async {
    let required = [
      "reply delivered", "command retried", "UNCERTAIN", "NOMASTER", "failover followed",
      "link closed", "nonsense redirect", "nonsense reply to EVALSHA", "MOVED",
    ]
    await FuzzRun(
      target: .clusterRedis, rounds: 20, required: required,
      rare: ["ASK", "CLUSTERDOWN", "nonsense reply to SCAN", "nonsense reply to EXEC"]
    ).run { RedisFuzz(seed: $0, isCluster: true).run(steps: 600) }
  }
}
