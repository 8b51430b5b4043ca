// SPDX-License-Identifier: Apache-2.0
import Failover
import Scenarios

/// A sentinel as `sentinel.c` of Redis 7.0 has it: a timer, what it believes of others, its vote,
/// and the steps of a failover that it leads. Only what it is told moves it.
final class ModelSentinel {
  static let infoMilliseconds: Int64 = 10_000
  private static let publishMilliseconds: Int64 = 2000
  private static let tiltMilliseconds: Int64 = 30_000

  let number: Int
  private(set) var member: Member
  /// The others, as far as it has heard of them.
  var members: [Int: Member]
  private var starts = 0
  /// The others have heard who and where it is. No host would hear of a failover that it leads
  /// before, and none is promised to be without loss.
  private var isIntroduced = true
  unowned let deployment: ModelDeployment
  private(set) var isAlive = true
  /// Stopped as by SIGSTOP: what arrives waits.
  private(set) var isPaused = false
  /// Whether its host is off the network. It then reaches only the servers on that host.
  var isHostLost = false
  /// After a partition, when its connection to each node's port works again.
  var reconnections: [Int: Int64] = [:]
  private var waiting: [() -> Void] = []

  /// Of its configuration, which survives a restart.
  private(set) var currentEpoch: UInt64 = 1
  private(set) var configEpoch: UInt64 = 1
  private(set) var master: Int
  var knownNodes: [ModelNode]
  private var vote: (leader: Int, epoch: UInt64)?

  private(set) var step: Step?
  private(set) var isForced = false
  private var failoverEpoch: UInt64 = 0
  private var startedAt: Int64 = .min / 2
  private var steppedAt: Int64 = 0
  private(set) var isObjectivelyDown = false
  var beliefs: [Int: Belief] = [:]
  private var answers: [Int: Answer] = [:]
  private(set) var tiltedUntil: Int64?

  private var nextTick: Int64
  private var lastTick: Int64
  private var publishedAt: Int64
  /// It tells an older state of things than it knows.
  var stale: (epoch: UInt64, master: Int)?

  /// Called once, just before it reads that its replica is promoted.
  var beforePromotion: (() -> Void)?

  init(number: Int, master: Int, deployment: ModelDeployment) {
    self.number = number
    member = Member(number)
    members = Dictionary(
      uniqueKeysWithValues: (1...deployment.layout.sentinelCount).filter { $0 != number }.map {
        ($0, Member($0))
      })
    self.master = master
    self.deployment = deployment
    knownNodes = deployment.nodes.enumerated().filter { $0.offset != deployment.servers?.spare }
      .map(\.element)
    nextTick = deployment.now
    lastTick = deployment.now
    publishedAt = deployment.now
  }

  var address: NodeAddress { member.address }
  var isDownForIt: Bool { beliefs[master]?.isDown ?? false }
  var now: Int64 { deployment.now }
  var failoverTimeoutMilliseconds: Int64 {
    deployment.servers?.scenario.timers.failoverMilliseconds ?? 5000
  }
  /// The node with this index is on the same host.
  var host: Int { Scenario.Layout.host(ofSentinel: number - 1) }
  /// The other sentinels that it can reach.
  private var others: [ModelSentinel] {
    deployment.sentinels.filter {
      $0 !== self && ($0.host == host || !isHostLost && !$0.isHostLost)
    }
  }
  private var promoted: Int? {
    beliefs.keys.sorted().first { beliefs[$0]?.isPromoted == true }
  }
  /// Whom it names.
  var named: Int { (step ?? .waitStart) >= .reconfSlaves ? promoted ?? master : master }

  // MARK: Its life

  func kill() {
    // Its file has whom it names.
    master = named
    isAlive = false
    isPaused = false
    waiting = []
    for host in deployment.hosts { host.subscriptionEnded(self) }
  }

  func restart(_ start: Start = .same) {
    guard !isAlive else { return }
    isAlive = true
    starts += 1
    isIntroduced = start == .same
    switch start {
    case .same: break
    case .anew:
      member.id = "id-\(number)-\(starts)"
      (currentEpoch, configEpoch, vote, members) = (0, 0, nil, [:])
      master = deployment.nodes[0].port
    case .elsewhere: member.address.host = "sentinel-\(number)-\(starts)"
    }
    reset(to: master)
    (lastTick, nextTick, publishedAt) = (now, now, now)
    for host in deployment.hosts { host.subscribe(to: address, after: 100...2000) }
  }

  func pause() { if isAlive { isPaused = true } }

  func resume() {
    guard isPaused else { return }
    isPaused = false
    let due = waiting
    waiting = []
    // What arrived is read before the timer notices how late it is.
    for run in due { run() }
  }

  /// Something arrives at its socket.
  func arrive(_ run: @escaping () -> Void) {
    deployment.after(0...2) { [self] in
      guard isAlive else { return }
      if isPaused { waiting.append(run) } else { run() }
    }
  }

  func say(_ name: String, _ payload: String) { deployment.say(self, name, payload) }

  func say(_ name: String, of replica: Int? = nil) {
    guard let replica else { return say(name, "master sessions 127.0.0.1 \(master)") }
    say(name, "slave 127.0.0.1:\(replica) 127.0.0.1 \(replica) @ sessions 127.0.0.1 \(master)")
  }

  // MARK: The timer

  func tick() {
    guard isAlive, !isPaused, now >= nextTick else { return }
    nextTick = now + Int64.random(in: 50...100, using: &deployment.random)
    if now - lastTick > 2000 {
      tiltedUntil = now + Self.tiltMilliseconds
      say("+tilt", "#tilt mode entered")
    }
    lastTick = now
    inform()
    if now - publishedAt > Self.publishMilliseconds { publish() }
    if let until = tiltedUntil {
      guard now >= until else { return }
      tiltedUntil = nil
      say("-tilt", "#tilt mode exited")
    }
    for port in beliefs.keys.sorted() { judge(port) }
    judgeObjectively()
    startIfNeeded()
    proceed()
    ask()
  }

  func informed(_ port: Int, _ isMaster: Bool, _ follows: Int?, _ offset: Int) {
    guard var belief = beliefs[port] else { return }
    if isMaster, belief.isPromoted, let strike = beforePromotion.take() {
      strike()
      return arrive { self.informed(port, isMaster, follows, offset) }
    }
    belief.isAsked = false
    belief.informedAt = now
    // A master tells no offset as a replica.
    if !isMaster { belief.offset = offset }
    if belief.isMaster != isMaster || belief.follows != follows { belief.reportedAt = now }
    (belief.isMaster, belief.follows) = (isMaster, follows)
    beliefs[port] = belief
    guard tiltedUntil == nil, port != master else { return }
    if isMaster, belief.isPromoted, step == .waitPromotion {
      configEpoch = failoverEpoch
      go(to: .reconfSlaves)
      say("+promoted-slave", of: port)
      say("+failover-state-reconf-slaves")
      // Its next tick tells the others.
      publishedAt = .min / 2
    } else if isMaster, !belief.isPromoted, isMasterSane,
      now - belief.reportedAt > 4 * Self.publishMilliseconds,
      now - (belief.downSince ?? .min / 2) > 4 * Self.publishMilliseconds
    {
      say("+convert-to-slave", of: port)
      command(port, toFollow: master)
    } else if !isMaster, follows != master, !belief.isReconfigured, step == nil, isMasterSane,
      now - belief.reportedAt > failoverTimeoutMilliseconds
    {
      say("+fix-slave-config", of: port)
      command(port, toFollow: master)
    }
  }

  // MARK: Down or not

  private func judgeObjectively() {
    let count = 1 + answers.values.count { $0.saysDown }
    let isDown = isDownForIt && count >= deployment.layout.quorum
    guard isDown != isObjectivelyDown else { return }
    isObjectivelyDown = isDown
    say(isDown ? "+odown" : "-odown")
  }

  /// `is-master-down-by-addr`, which also asks for a vote.
  private func ask(isForced: Bool = false) {
    answers = answers.filter { now - $0.value.at <= 5000 }
    for other in others where members[other.number]?.address == other.address {
      guard isDownForIt, isForced || now - (answers[other.number]?.at ?? .min / 2) > 1000 else {
        continue
      }
      let (epoch, port, isCandidate) = (currentEpoch, master, step != nil)
      other.arrive { [self] in
        let isKnown = other.master == port
        let vote = isKnown && isCandidate ? other.voteFor(number, epoch) : nil
        let isDown = isKnown && other.tiltedUntil == nil && other.isDownForIt
        arrive { self.answers[other.number] = Answer(saysDown: isDown, at: self.now, vote: vote) }
      }
    }
  }

  private func voteFor(_ candidate: Int, _ epoch: UInt64) -> (leader: Int, epoch: UInt64)? {
    currentEpoch = max(currentEpoch, epoch)
    if vote?.epoch ?? 0 < epoch, currentEpoch <= epoch {
      vote = (candidate, epoch)
      // Who votes for another leaves it time before it tries itself.
      if candidate != number {
        startedAt = now + Int64.random(in: 0...999, using: &deployment.random)
      }
    }
    return vote
  }

  // MARK: A failover

  /// `SENTINEL FAILOVER`; returns the error.
  @discardableResult func commandFailover() -> String? {
    guard isAlive, !isPaused else { return "no answer" }
    if step != nil { return "INPROG" }
    guard isIntroduced, currentEpoch > 0, bestReplica() != nil else { return "NOGOODSLAVE" }
    start()
    isForced = true
    return nil
  }

  private func startIfNeeded() {
    guard isObjectivelyDown, step == nil, isIntroduced,
      now - startedAt >= 2 * failoverTimeoutMilliseconds
    else { return }
    start()
    ask(isForced: true)
  }

  private func start() {
    currentEpoch += 1
    failoverEpoch = currentEpoch
    isForced = false
    startedAt = now + Int64.random(in: 0...999, using: &deployment.random)
    go(to: .waitStart)
    say("+try-failover")
  }

  private func go(to step: Step) {
    self.step = step
    steppedAt = now
  }

  /// One step for each tick.
  private func proceed() {
    switch step {
    case nil, .updateConfig: break
    case .waitStart: waitForVotes()
    case .selectSlave:
      guard let choice = bestReplica() else { return abort("no-good-slave") }
      beliefs[choice]?.isPromoted = true
      say("+selected-slave", of: choice)
      go(to: .sendSlaveofNoOne)
      say("+failover-state-send-slaveof-noone", of: choice)
    case .sendSlaveofNoOne:
      guard let promoted, deployment.nodes.contains(where: { $0.port == promoted && $0.isAlive })
      else { return abortIfLate() }
      command(promoted, toFollow: nil)
      say("+failover-state-wait-promotion", of: promoted)
      go(to: .waitPromotion)
    case .waitPromotion: abortIfLate()
    case .reconfSlaves: reconfigure()
    }
  }

  private func waitForVotes() {
    var votes: [Int: Int] = [:]
    for answer in answers.values {
      if let vote = answer.vote, vote.epoch == currentEpoch { votes[vote.leader, default: 0] += 1 }
    }
    let favourite = votes.max { ($0.value, $1.key) < ($1.value, $0.key) }?.key ?? number
    if let own = voteFor(favourite, failoverEpoch), own.epoch == failoverEpoch {
      votes[own.leader, default: 0] += 1
    }
    guard votes[number, default: 0] >= deployment.layout.votesMin || isForced else {
      if now - startedAt > failoverTimeoutMilliseconds { abort("not-elected") }
      return
    }
    say("+elected-leader")
    go(to: .selectSlave)
    say("+failover-state-select-slave")
  }

  private func bestReplica() -> Int? {
    let freshness = isDownForIt ? 5000 : 3 * Self.infoMilliseconds
    let fit = deployment.nodes.filter { node in
      guard node.port != master, node.isAlive, node.priority > 0, let belief = beliefs[node.port]
      else { return false }
      return !belief.isDown && now - (belief.silentSince ?? now) < 5000
        && now - (belief.informedAt ?? .min / 2) < freshness
    }
    if let favored = fit.first(where: \.isFavored) { return favored.port }
    return fit.max {
      ($1.priority, beliefs[$0.port]?.offset ?? 0, $1.port)
        < ($0.priority, beliefs[$1.port]?.offset ?? 0, $0.port)
    }?.port
  }

  private func abortIfLate() {
    if now - steppedAt > failoverTimeoutMilliseconds { abort("slave-timeout") }
  }

  private func abort(_ reason: String) {
    say("-failover-abort-\(reason)")
    step = nil
    isForced = false
    if let promoted { beliefs[promoted]?.isPromoted = false }
  }

  /// One replica at a time follows the new master; then the leader names it itself.
  private func reconfigure() {
    guard let promoted, beliefs[promoted]?.isDown != true else { return }
    let rest = beliefs.keys.sorted().filter {
      guard let belief = beliefs[$0], $0 != master, $0 != promoted, !belief.isDown else {
        return false
      }
      return belief.follows != promoted || isSynchronizing(belief)
    }
    if let next = rest.first(where: { beliefs[$0]?.isReconfigured != true }) {
      beliefs[next]?.isReconfigured = true
      command(next, toFollow: promoted)
    }
    guard rest.isEmpty || now - steppedAt > failoverTimeoutMilliseconds else { return }
    say("+failover-end")
    go(to: .updateConfig)
    switchTo(promoted)
  }

  // MARK: Whom it follows

  private func switchTo(_ port: Int) {
    say("+switch-master", "sessions 127.0.0.1 \(master) 127.0.0.1 \(port)")
    reset(to: port)
  }

  private func reset(to port: Int) {
    master = port
    step = nil
    isForced = false
    isObjectivelyDown = false
    startedAt = .min / 2
    tiltedUntil = isAlive ? tiltedUntil : nil
    answers = [:]
    beliefs = [:]
  }

  /// To all others, by way of Redis and directly.
  private func publish() {
    publishedAt = now
    isIntroduced = true
    let (member, current, epoch, port) = (member, currentEpoch, configEpoch, named)
    for other in others {
      other.arrive {
        other.meet(self.number, member)
        other.heard(current, epoch, port)
      }
    }
  }

  private func heard(_ current: UInt64, _ epoch: UInt64, _ port: Int) {
    currentEpoch = max(currentEpoch, current)
    guard configEpoch < epoch else { return }
    configEpoch = epoch
    if port != master { switchTo(port) }
  }
}
