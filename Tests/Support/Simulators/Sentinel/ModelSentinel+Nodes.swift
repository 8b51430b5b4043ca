// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Scenarios

// How a sentinel monitors and reconfigures the Redis nodes.
extension ModelSentinel {
  /// `INFO` to all nodes, more often to replicas while something is wrong.
  func inform() {
    for node in knownNodes {
      var belief = beliefs[node.port] ?? newBelief(of: node.port)
      defer { beliefs[node.port] = belief }
      // `LOADING` is a valid reply to a ping, and `MISCONF` is not.
      if reaches(node), !node.isDiskFull, !node.isHeld {
        belief.silentSince = nil
        if !node.isLoading { belief.rebootedAt = nil }
      } else if belief.silentSince == nil {
        belief.silentSince = now
      }
      let isUrgent =
        node.port != master && (isObjectivelyDown || step != nil || isSynchronizing(belief))
      let period = isUrgent ? 1000 : Self.infoMilliseconds
      guard now - (belief.informedAt ?? .min / 2) > period else { continue }
      if node.isPaused {
        // It asks at every tick until it has a reply, and after that tick's `SLAVEOF`.
        deployment.after(3...3) { node.whenResponsive { self.readInfo(of: node) } }
      } else if !belief.isAsked {
        belief.isAsked = true
        deployment.after(0...2) { self.readInfo(of: node) }
      }
    }
  }

  private func reaches(_ node: ModelNode) -> Bool {
    let isLocal = deployment.nodes.firstIndex { $0 === node } == host
    guard !isHostLost else { return isLocal && node.isAlive }
    return node.isResponsive && now >= reconnections[node.port] ?? .min
  }

  func isSynchronizing(_ belief: Belief) -> Bool {
    deployment.servers != nil && !belief.isMaster && !belief.isLinked
  }

  private func readInfo(of node: ModelNode) {
    guard reaches(node) else {
      beliefs[node.port]?.isAsked = false
      return
    }
    let (isMaster, follows, offset) = (node.isMaster, node.master, node.offset)
    // A master reports no link, so its record keeps the last one.
    if !isMaster { beliefs[node.port]?.isLinked = node.isInSync }
    if node.port == master { readMasterInfo(of: node) }
    beliefs[node.port]?.runID = node.server.runID
    arrive { self.informed(node.port, isMaster, follows, offset) }
  }

  /// Notices a restart and new replicas.
  private func readMasterInfo(of node: ModelNode) {
    guard let servers = deployment.servers else { return }
    if let known = beliefs[master]?.runID, known != node.server.runID {
      say("+reboot")
      if servers.scenario.timers.rebootMilliseconds > 0 {
        beliefs[master]?.rebootedAt = deployment.now
      }
    }
    for replica in deployment.nodes where replica.isAlive && replica.master == master {
      guard !knownNodes.contains(where: { $0 === replica }) else { continue }
      knownNodes.append(replica)
      say("+slave", of: replica.port)
    }
  }

  private func newBelief(of port: Int) -> Belief {
    Belief(isMaster: port == master, reportedAt: now, follows: port == master ? nil : master)
  }

  var isMasterSane: Bool {
    guard let belief = beliefs[master] else { return false }
    return belief.isMaster && !belief.isDown && !isObjectivelyDown
      && now - (belief.informedAt ?? .min / 2) < 2 * Self.infoMilliseconds
  }

  /// `SLAVEOF`, which waits at a node that is frozen.
  func command(_ port: Int, toFollow master: Int?) {
    guard let node = deployment.node(at: port), node.isAlive, !isHostLost || reaches(node) else {
      return
    }
    deployment.after(0...2) { [self] in
      node.whenResponsive {
        guard !node.isLoading else { return }
        self.deployment.note("\(port) told by \(self.number) to follow \(master ?? 0)")
        if let master { node.follow(master, at: self.now) } else { node.promote() }
        // Its clients are disconnected, the one that asks it too.
        for host in self.deployment.hosts where !host.cutOff.contains(port) {
          host.after(0...2) { host.feed(.nodeClosed(node.address)) }
        }
      }
    }
  }

  func judge(_ port: Int) {
    guard var belief = beliefs[port] else { return }
    let rebootMilliseconds = deployment.servers?.scenario.timers.rebootMilliseconds ?? 0
    let isSilent = now - (belief.silentSince ?? now) > deployment.downAfterMilliseconds
    let isDown = isSilent || now - (belief.rebootedAt ?? now) > rebootMilliseconds
    guard isDown != belief.isDown else { return }
    belief.isDown = isDown
    if isDown { belief.downSince = now }
    beliefs[port] = belief
    say(isDown ? "+sdown" : "-sdown", of: port == master ? nil : port)
  }
}
