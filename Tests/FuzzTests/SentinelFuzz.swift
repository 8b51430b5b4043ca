// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Proxy
import ProxyTestKit
import RESP
import TestSupport
import Testing

@testable import Monitor

/// Sentinels and nodes that answer nonsense to the control plane: every field of every answer,
/// every event. Nothing may trap, and what is told to workers and people is told in order.
final class SentinelFuzz {
  private var said: MalformedSentinelReplies
  private var tracker: any Tracker
  private let rig: Rig
  private var now: Int64
  private var coverage = Coverage()
  private var problems: [String] = []
  private var reports = FailoverReports()
  private var probes: [NodeAddress] = []

  private static let sentinels = (1...4).map { NodeAddress(host: "10.0.1.\($0)", port: 26379) }
  private static let nodes = (1...4).map { NodeAddress(host: "10.0.0.\($0)", port: 6379) }
  private static let master = "sessions"

  init(seed: UInt64) {
    var random = SimulationRandom(state: seed)
    now = random.pick([0, 1000, 1 << 40])
    var configuration = TrackerConfiguration(
      masterName: Self.master, seeds: Array(Self.sentinels.prefix(random.number(1...3))))
    configuration.policy.earlyCutOver = random.pick([.never, .crash, .always])
    if random.chance(20) { configuration.policy = configuration.policy.watchingOnly }
    if random.chance(30) { configuration.policy.hostLossMilliseconds = 600 }
    configuration.sentinelsMax = random.pick([4, 32])
    tracker =
      random.chance(5)
      ? FixedTracker(address: Self.nodes[0]) : MasterTracker(configuration: configuration)
    rig = Rig()
    rig.makeDeterministic(seed: seed)
    rig.isRefusing = true
    rig.now = now
    let odd = random.pick([1.0, 5, 20, 60])
    said = MalformedSentinelReplies(
      random, odd: odd, masterName: Self.master, sentinels: Self.sentinels, nodes: Self.nodes)
  }

  private var random: SimulationRandom {
    get { said.random }
    set { said.random = newValue }
  }

  func run(steps: Int) -> FuzzOutcome {
    for _ in 0..<steps where problems.isEmpty {
      now = max(0, now + passing())
      feed(event())
      // A probe is answered once, soon or late.
      if !probes.isEmpty, random.chance(70) { feed(answer(probes.removeFirst())) }
      if random.chance(5) { lookAtAll() }
    }
    return FuzzOutcome(coverage: coverage, problems: problems)
  }

  /// A clock that stands, goes, jumps, or goes back a little.
  private func passing() -> Int64 {
    switch random.number(0...99) {
    case ..<40: Int64(random.number(0...20))
    case ..<90: Int64(random.number(20...3000))
    case ..<96: 60_000
    case ..<98: -Int64(random.number(0...5000))
    default: random.pick([86_400_000, 100 * 365 * 86_400_000])
    }
  }

  private func feed(_ event: TrackerEvent) {
    coverage.count(caseOf: event)
    let actions = tracker.handle(event, nowMilliseconds: now)
    TrackerTranscript.record(actions, at: now)
    for action in actions {
      switch action {
      case .probe(let address, _):
        probes.append(address)
        if probes.count > 1000 { problems.append("1000 probes are wanted") }
      case .publish(let view):
        rig.now = max(rig.now, now)
        rig.worker.masterChanged(view, nowMilliseconds: rig.now)
        rig.pump()
      case .timeline(let timeline):
        coverage.count("failover report")
        reports.record(timeline)
      case .note(let note):
        coverage.count(caseOf: note)
        if "\(note)".isEmpty { problems.append("a note without words") }
      case .watchSentinels(let addresses):
        if addresses.isEmpty || addresses.count > 36 {
          problems.append("\(addresses.count) sentinels are to be watched")
        }
      case .pollSentinel, .failOver, .setPace, .repoint, .queryLink: break
      }
    }
  }

  // MARK: Events

  private func event() -> TrackerEvent {
    let sentinel = random.chance(95) ? random.pick(Self.sentinels) : said.address()
    switch random.number(0...99) {
    case ..<45: return poll(sentinel)
    case ..<55: return answer(said.address())
    case ..<80: return announcement(sentinel)
    case ..<84: return .linkReported(linkReport())
    case ..<85: return .subscribed(sentinel)
    case ..<86: return random.chance(50) ? .subscriptionLost(sentinel) : .nodeClosed(said.address())
    case ..<88: return .sentinelFailed(sentinel, failure())
    default: return .tick
    }
  }

  private func failure() -> ProbeFailure {
    switch random.number(0...4) {
    case 0: .timedOut
    case 1: .unreachable("refused")
    case 2: .busy("BUSY")
    case 3: .authentication("NOAUTH")
    default: .malformed("?")
    }
  }

  private func linkReport() -> LinkReport {
    let generation = random.chance(80) ? tracker.view.generation : UInt64(random.number(0...9))
    let event: LinkEvent = random.pick([
      .ready, .closed, .connectFailed, .timedOut, .readOnly, .notMaster(role: "slave"),
      .loading, .busy, .runIDChanged("other"), .authenticationFailed("WRONGPASS"),
      .stalled(isRepeated: false),
    ])
    return LinkReport(generation: generation, event: event)
  }

  private func poll(_ sentinel: NodeAddress) -> TrackerEvent {
    do throws(ConnectionError) {
      return .sentinelPolled(try SentinelPoll(address: sentinel, replies: said.pollReplies()))
    } catch {
      coverage.count("malformed poll reply")
      return .sentinelFailed(sentinel, error.failure)
    }
  }

  private func answer(_ address: NodeAddress) -> TrackerEvent {
    if random.chance(15) { return .nodeFailed(address, failure()) }
    do throws(ConnectionError) {
      return .nodeProbed(address, try NodeIdentity(replies: said.probeReplies(of: address)))
    } catch {
      coverage.count("malformed probe reply")
      return .nodeFailed(address, error.failure)
    }
  }

  private func announcement(_ sentinel: NodeAddress) -> TrackerEvent {
    let (name, payload) = said.announcement(of: tracker.view.address ?? Self.nodes[0])
    return .announced(sentinel: sentinel, name: name, payload: payload)
  }

  // MARK: What people see

  private func lookAtAll() {
    let status = tracker.status
    if status.sentinelsReachable < 0 || status.sentinelsKnown < status.sentinelsReachable {
      problems.append("\(status.sentinelsReachable) of \(status.sentinelsKnown) reachable")
    }
    rig.worker.host.reports = reports
    let client = rig.connect()
    var replies = rig.send(client, "HOLDFAST.FAILOVERS", "HOLDFAST.FAILOVERS 2", "INFO")
    // `INFO` waits a second for a connection to the master.
    if replies.count < 3 {
      rig.advance(1_100)
      replies += client.replies()
    }
    rig.leave(client)
    if replies.count != 3 { problems.append("\(replies.count) answers of 3") }
    for report in reports.all where report.summary.isEmpty { problems.append("no summary") }
    let findings = Doctor.examine(facts())
    coverage.count("doctor finding", times: findings.count)
  }

  private static let figures = [
    "evicted_keys", "used_memory", "master_link_status", "redis_mode", "redis_version", "role",
    "slave_priority", "acl-user", "server_time_usec", "master_host", "master_port", "config_file",
  ]
  private static let settings = [
    "down-after-milliseconds", "failover-timeout", "maxmemory", "min-replicas-to-write", "quorum",
    "repl-backlog-size", "timeout", "appendonly", "client-output-buffer-limit", "maxmemory-policy",
    "replica-read-only", "replica-priority", "save", "parallel-syncs", "notification-script",
    "client-reconfig-script",
  ]

  private func facts() -> DeploymentFacts {
    var facts = DeploymentFacts()
    facts.masterName = random.chance(80) ? Self.master : nil
    facts.isAuthenticated = random.chance(50)
    facts.writeRule = random.chance(50) ? .inSync(minReplicas: 1) : .count(0)
    facts.waitMilliseconds = random.pick([0, 15_000, 86_400_000])
    if random.chance(30) {
      facts.allowedNetworks = ["10.0.0.0/8", "x", "::/200", "any", "1.2.3.4/-1"]
    }
    facts.sentinels = (0..<random.number(0...4)).map { _ in server() }
    facts.nodes = (0..<random.number(0...4)).map { _ in server() }
    return facts
  }

  private func server() -> DeploymentFacts.Server {
    var server = DeploymentFacts.Server(said.address())
    let lines = Self.figures.map { name in
      let value = name == "role" ? random.pick(["master", "slave", "sentinel"]) : text()
      return "\(name):\(value)"
    }
    let reply = random.roundTripped(.text(lines.joined(separator: "\r\n"))) ?? .null
    server.readInfo(reply, asked: 1_700_000_000_000, now: 1_700_000_000_002)
    for name in Self.settings where random.chance(80) { server.settings[name] = text() }
    if random.chance(10) { server.failure = "no answer" }
    return server
  }

  private func text() -> String {
    let texts = [
      "0", "no", "yes", "noeviction", "allkeys-lru", "normal 0 0 0 slave 268435456 67108864 60",
      "replica", "slave x", "3600 1 300 100", "6.0.1", "7", "7.0.15", ".", "cluster", "standalone",
    ]
    return random.chance(60)
      ? random.pick(texts) : String(decoding: random.oddText(), as: UTF8.self)
  }
}

@Suite struct SentinelFuzzTests {
  @Test func noSentinelReplyCrashesDaemon() async {
    let required = [
      "sentinelPolled", "nodeProbed", "announced", "malformed poll reply", "malformed probe reply",
      "masterSwitched", "fenceRaised", "fenceLifted", "failoverStarted", "staleMasterRefused",
      "sentinelsDisagree", "sentinelSetChanged", "quorumLost", "failover report", "doctor finding",
    ]
    await FuzzRun(target: .sentinel, rounds: 8, required: required).run {
      SentinelFuzz(seed: $0).run(steps: 400)
    }
  }
}
