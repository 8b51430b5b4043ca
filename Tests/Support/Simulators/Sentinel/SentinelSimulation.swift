// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import TestSupport

@testable import Proxy

/// The real tracker and the real data path, with its fence, links and retries, in a modelled
/// deployment where everything goes wrong that a seed can think of. Nothing that was acknowledged
/// may be lost: replicas are up to date in a crash, and lag by less than 0.1 s in a planned
/// failover.
final class SentinelSimulation {
  enum Fault: CaseIterable {
    case planned, kill, killAndReturn, freeze, leaderDies, leaderPauses, crashAndLeaderDies
    case crashAndLeaderPauses, twoLeaders, sentinelDown, sentinelAnew, sentinelMoves, cutLinks, clog
    case cutOff, forged, stale
  }

  let deployment: ModelDeployment
  private var clients: [SimulatedClient] = []
  private let isCrashing: Bool
  private let earlyCutOver: EarlyCutOver
  private var lastEpoch: UInt64 = 0
  private var checkedEventCount = 0
  private var hasAbandoned = false
  private var hasForgotten = false
  private var faults = Coverage()

  /// For so long a promoted replica may take writes that are lost if it is given up: until the
  /// leader knows of the promotion, the others of the leader's word, or its silence is seen.
  private static let exposedMilliseconds: Int64 = 1700

  init(seed: UInt64) {
    isCrashing = seed % 3 != 0
    earlyCutOver = seed % 4 == 0 ? .never : .always
    var policy = FailoverPolicy()
    (policy.earlyCutOver, policy.usesFastFailover) = (earlyCutOver, seed % 5 < 2)
    // Only the combined simulator models the resyncs that repointing avoids.
    policy.repointsReplicas = false
    let lag: Int64 = isCrashing ? 0 : Int64(seed % 60)
    deployment = ModelDeployment(seed: seed, lagMilliseconds: lag, policy: policy) {
      // These servers acknowledge no writes. The combined simulator covers durability.
      $0.ignoreReplicas()
      $0.linksPerGroup = 1 + Int(seed % 2)
      $0.sparesMax = 2
      $0.dedicatedMax = 8
      $0.inFlightPerClientMax = 30
      $0.inFlightMax = 150
    }
    for number in 1...5 {
      let client = SimulatedClient(number, deployment.host.rig.connect(), usesLeases: false)
      client.clock = { [unowned deployment] in deployment.now }
      clients.append(client)
    }
    deployment.host.onAbandoned = { [unowned self] in self.forgive(since: $0) }
  }

  var problems: [String] {
    deployment.problems + deployment.host.rig.complaints
      + clients.flatMap { client in client.problems.map { "client \(client.number): \($0)" } }
  }

  var coverage: Coverage {
    ([deployment.host.coverage, deployment.host.rig.coverage] + clients.map(\.coverage)).reduce(
      into: faults, +=)
  }

  /// What a promoted replica has acknowledged before it was given up is lost; nothing else is.
  private func forgive(since: Int64) {
    hasAbandoned = true
    guard earlyCutOver != .never else { return }
    for client in clients {
      client.receive()
      if let last = client.forgive(since: since), last - since > Self.exposedMilliseconds {
        deployment.complain("\(last - since) ms of writes are lost with a promotion")
      }
    }
  }

  func run() {
    for _ in 0..<3 { plan() }
    run(milliseconds: 9_000)
  }

  /// One failover, whose leader stands still as it writes the promotion into its file, or right
  /// after it has announced it.
  func runStalledLeader(isCrash: Bool, isAnnounced: Bool, pauseMilliseconds: Int64) {
    for sentinel in deployment.sentinels {
      sentinel.beforePromotion = { [unowned deployment, unowned sentinel] in
        for other in deployment.sentinels { other.beforePromotion = nil }
        if isAnnounced { deployment.after(20...20) { sentinel.pause() } } else { sentinel.pause() }
        deployment.after(pauseMilliseconds...pauseMilliseconds) { sentinel.resume() }
      }
    }
    deployment.after(1_500...1_500) { [unowned deployment] in
      if isCrash { deployment.master?.kill() } else { deployment.sentinels[0].commandFailover() }
    }
    run(milliseconds: 6_000 + pauseMilliseconds)
  }

  private func run(milliseconds: Int64) {
    let end = deployment.now + milliseconds
    while deployment.now < end, problems.isEmpty { step(isTalking: true) }
    heal()
    check()
  }

  private func step(isTalking: Bool) {
    if isTalking, deployment.random.chance(30) { talk() }
    deployment.step()
    for client in clients { client.receive() }
    checkLimits()
  }

  private func talk() {
    guard let client = clients.randomElement(using: &deployment.random) else { return }
    if client.awaited.count < 25, client.connection.isReading { client.ask(&deployment.random) }
    deployment.host.rig.push(client.connection, client.unsent)
    client.unsent = []
  }

  // MARK: Faults

  private func plan() {
    let allowed = Fault.allCases.filter { isCrashing || isHarmless($0) }
    guard let fault = allowed.randomElement(using: &deployment.random) else { return }
    deployment.after(1_500...7_000) { self.cause(fault) }
  }

  /// With replicas that lag, no crash: what it loses is no fault of ours.
  private func isHarmless(_ fault: Fault) -> Bool {
    switch fault {
    case .planned, .sentinelDown, .sentinelAnew, .sentinelMoves, .cutLinks, .clog, .cutOff, .forged,
      .stale:
      true
    case .kill, .killAndReturn, .freeze, .leaderDies, .leaderPauses, .crashAndLeaderDies,
      .crashAndLeaderPauses, .twoLeaders:
      false
    }
  }

  private func cause(_ fault: Fault) {
    // What a crash loses before its replicas are in sync is no fault of ours.
    guard let master = deployment.master, deployment.isInSync else {
      return deployment.after(50...300) { self.cause(fault) }
    }
    deployment.note("fault: \(fault)")
    faults.count("fault \(fault)")
    let sentinel = deployment.sentinels[Int.random(in: 0..<3, using: &deployment.random)]
    switch fault {
    case .planned: sentinel.commandFailover()
    case .kill:
      master.kill()
      deployment.after(4_000...6_000) { master.restart() }
    case .killAndReturn:
      master.kill()
      deployment.after(5...1_500) { master.restart() }
    case .freeze:
      master.freeze()
      deployment.after(500...5_000) { master.thaw() }
    case .leaderDies:
      sentinel.commandFailover()
      deployment.after(50...2_000) { self.rest(sentinel) }
    case .leaderPauses:
      sentinel.commandFailover()
      deployment.after(50...2_000) { self.pause(sentinel) }
    case .crashAndLeaderDies, .crashAndLeaderPauses:
      master.kill()
      deployment.after(4_000...6_000) { master.restart() }
      deployment.after(1_000...3_000) {
        guard let leader = self.deployment.sentinels.first(where: { $0.step != nil }) else {
          return
        }
        if fault == .crashAndLeaderDies { self.rest(leader) } else { self.pause(leader) }
      }
    case .twoLeaders:
      sentinel.commandFailover()
      let other = deployment.sentinels.first { $0 !== sentinel }
      // Once the first one is over, the second is a failover of its own, of a master that has no
      // replica in sync yet.
      deployment.after(0...1_000) { if other?.named == master.port { other?.commandFailover() } }
    case .sentinelDown: rest(sentinel)
    case .sentinelMoves: rest(sentinel, .elsewhere)
    case .sentinelAnew:
      // Two that forget at once may begin a history of their own.
      guard !hasForgotten else { return }
      hasForgotten = true
      rest(sentinel, .anew)
    case .cutLinks:
      for (_, connection) in deployment.host.rig.sortedConnections
      where deployment.random.chance(50) {
        connection.end()
      }
    case .clog:
      for (id, _) in deployment.host.rig.sortedConnections {
        deployment.host.clogged[id] =
          deployment.now + Int64.random(in: 50...3_000, using: &deployment.random)
      }
    case .cutOff:
      deployment.host.cutOff.insert(master.port)
      deployment.after(200...4_000) { self.deployment.host.cutOff.remove(master.port) }
    case .forged:
      let other = deployment.nodes.first { $0 !== master }?.port ?? 0
      deployment.say(
        sentinel, "+switch-master", "sessions 127.0.0.1 \(master.port) 127.0.0.1 \(other)")
      deployment.say(sentinel, "+switch-master", "sessions 1.2.3.4 1 127.0.0.1")
    case .stale:
      sentinel.stale = (0, deployment.nodes.first { $0 !== master }?.port ?? 0)
      deployment.after(500...4_000) { sentinel.stale = nil }
    }
  }

  private func rest(_ sentinel: ModelSentinel, _ start: ModelSentinel.Start = .same) {
    sentinel.kill()
    deployment.after(500...5_000) { sentinel.restart(start) }
  }

  /// For less than TILT needs, and for more.
  private func pause(_ sentinel: ModelSentinel) {
    sentinel.pause()
    let pauses: [Int64] = [1_500, 5_000, 12_000]
    let milliseconds = pauses[Int.random(in: 0..<3, using: &deployment.random)]
    deployment.after(milliseconds...milliseconds) { sentinel.resume() }
  }

  // MARK: Checks

  private func checkLimits() {
    let shard = deployment.host.rig.worker
    if shard.context.budget.commands > 151 || shard.context.budget.commands < 0
      || shard.context.budget.commandBytes < 0
    {
      deployment.complain("\(shard.context.budget.commands) in flight in total")
    }
    for client in shard.clients.all where client.order.outstanding > 31 {
      deployment.complain("\(client.order.outstanding) in flight for one client")
    }
    if deployment.host.rig.staleSends > 0 {
      deployment.complain("sent to a link of an older generation")
    }
    // The status is expensive, and most steps leave the tracker unchanged.
    guard checkedEventCount != deployment.host.eventCount else { return }
    checkedEventCount = deployment.host.eventCount
    let epoch = deployment.host.tracker.status.configEpoch
    if epoch < lastEpoch, !hasAbandoned {
      deployment.complain("epoch \(epoch) after \(lastEpoch)")
    }
    lastEpoch = epoch
  }

  /// All nodes and sentinels live; whoever waits must be answered within a bound.
  private func heal() {
    deployment.host.cutOff = []
    deployment.host.clogged = [:]
    for node in deployment.nodes {
      node.thaw()
      node.restart()
    }
    for sentinel in deployment.sentinels {
      sentinel.stale = nil
      sentinel.resume()
      sentinel.restart()
    }
    // One in TILT does nothing for 30 s, and demotes a returned master 8 s later.
    let bound = deployment.now + 90_000
    while deployment.now < bound, problems.isEmpty {
      if deployment.isSettled, clients.allSatisfy(\.isOwedNothing) { break }
      step(isTalking: false)
    }
  }

  private func check() {
    guard problems.isEmpty else { return }
    for client in clients where !client.isOwedNothing {
      deployment.complain("client \(client.number): \(client.awaited.count) never answered")
    }
    guard let master = deployment.master, deployment.host.rig.worker.view.address == master.address
    else {
      let words = deployment.sentinels.map { "\($0.named) by \($0.configEpoch)" }
      let status = deployment.host.tracker.status
      return deployment.complain(
        "not at the master that sentinels name: \(words.joined(separator: ", ")); used is "
          + "\(status.view), by \(status.configEpoch)")
    }
    let values = master.server.store.values[0] ?? [:]
    for client in clients {
      client.checkStore(log: values[client.log] ?? "", count: values[client.count] ?? "0")
    }
  }
}
