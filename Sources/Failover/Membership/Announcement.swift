// SPDX-License-Identifier: Apache-2.0

/// The instance that a sentinel's event is about: `type name ip port [@ master ip port] ...`.
struct AnnouncedInstance: Equatable {
  var type: String
  var address: NodeAddress
  /// The name of its master; of a master, its own.
  var master: String
  /// That master's address; nil where the event does not say.
  var masterAddress: NodeAddress?

  static func parse(_ payload: String) -> AnnouncedInstance? {
    let words = payload.split(separator: " ", maxSplits: 9).map(String.init)
    guard words.count >= 4, let address = NodeAddress(host: words[2], portText: words[3]) else {
      return nil
    }
    if words[0] == "master" {
      return AnnouncedInstance(
        type: "master", address: address, master: words[1], masterAddress: address)
    }
    guard words.count >= 6, words[4] == "@" else { return nil }
    let masterAddress =
      words.count >= 8 ? NodeAddress(host: words[6], portText: words[7]) : nil
    return AnnouncedInstance(
      type: words[0], address: address, master: words[5], masterAddress: masterAddress)
  }
}

// Events that sentinels publish. An event makes the tracker look; who is master is decided by
// answers alone.
extension MasterTracker {
  mutating func announced(by sentinel: NodeAddress, name: String, payload: String, _ now: Int64) {
    guard let index = speaker(at: sentinel), !isStranger(sentinels[index]),
      name.hasPrefix("+") || name.hasPrefix("-"),
      name.utf8.count <= 64, payload.utf8.count <= 1024
    else { return }
    let sentinel = sentinels[index].address
    switch name {
    case "+tilt", "-tilt":
      let isOn = name == "+tilt"
      note(.tilt(sentinel: sentinel, isOn: isOn))
      sentinels[index].tiltedUntil = isOn ? now + Self.tiltMilliseconds : .min
      if isOn { sentinels[index].word?.flags.remove(.failoverInProgress) }
      becomeUrgent(now)
    case "+switch-master": announcedSwitch(at: index, payload, now)
    case "+sentinel-address-switch": announcedMove(at: index, payload, now)
    default:
      guard var instance = AnnouncedInstance.parse(payload),
        instance.master == configuration.masterName
      else { return }
      instance.address = node(calledBy: sentinels[index], instance.address)
      instance.masterAddress = instance.masterAddress.map { node(calledBy: sentinels[index], $0) }
      announced(at: index, name: name, about: instance, now)
    }
  }

  /// The index of the sentinel whose events come from this address. Where one address stands for
  /// several sentinels, polls may reach that one at another address.
  private func speaker(at address: NodeAddress) -> Int? {
    guard let index = index(of: address) else { return nil }
    guard let id = sentinels[index].heardID, sentinels[index].id != id else { return index }
    return sentinels.firstIndex { $0.isReachable && $0.id == id } ?? index
  }

  /// `name old-ip old-port new-ip new-port`. The node is probed at once, so that its connection is
  /// warm when the poll names it.
  private mutating func announcedSwitch(at index: Int, _ payload: String, _ now: Int64) {
    let words = payload.split(separator: " ").map(String.init)
    guard words.count == 5, words[0] == configuration.masterName,
      let new = NodeAddress(host: words[3], portText: words[4])
    else { return }
    becomeUrgent(now)
    sentinels[index].isPollWanted = true
    wantProbe(new, urgently: true)
  }

  /// `master name ip port ip NEW-IP port NEW-PORT for ID`: a sentinel has another address.
  private mutating func announcedMove(at index: Int, _ payload: String, _ now: Int64) {
    let words = payload.split(separator: " ").map(String.init)
    guard words.count == 10, words[1] == configuration.masterName else { return }
    for other in sentinels.indices where sentinels[other].id == words[9] {
      sentinels[other].hasMoved = true
    }
    sentinelsChanged(at: index, now)
  }

  /// The sentinels that this one lists have changed. They decide what a majority is, and are asked
  /// for again.
  private mutating func sentinelsChanged(at index: Int, _ now: Int64) {
    sentinels[index].areListsOld = true
    sentinels[index].isPollWanted = true
    becomeUrgent(now)
  }

  private mutating func announced(
    at index: Int, name: String, about instance: AnnouncedInstance, _ now: Int64
  ) {
    let sentinel = sentinels[index].address
    switch name {
    case "+sdown" where instance.type == "master":
      note(.subjectivelyDown(instance.address, sentinel: sentinel))
      sentinels[index].word?.flags.insert(.subjectivelyDown)
      if instance.address == generation?.address { recordSign(now) }
      wantProbe(instance.address)
    case "-sdown" where instance.type == "master":
      sentinels[index].word?.flags.remove(.subjectivelyDown)
      wantProbe(instance.address)
    case "+sdown" where instance.type == "slave", "-sdown" where instance.type == "slave":
      // The sentinel's last list of replicas is out of date.
      sentinels[index].replicasAt = .min / 2
      sentinels[index].isPollWanted = true
    case "+odown":
      note(.objectivelyDown(instance.address, sentinel: sentinel))
      sentinels[index].seesObjectivelyDown = true
      sentinels[index].word?.flags.insert(.objectivelyDown)
      if instance.address == generation?.address { recordObjectivelyDown(now) }
      wantProbe(instance.address)
    case "-odown":
      sentinels[index].seesObjectivelyDown = false
      sentinels[index].word?.flags.remove(.objectivelyDown)
      // A sentinel also says this of a dead master that it has just replaced, or when the others
      // that saw it down are gone.
      if instance.address == generation?.address, failover == nil,
        sentinels[index].word?.isMasterDown != true
      {
        note(.masterUp(instance.address, sentinel: sentinel))
      }
    case "+try-failover":
      abandoned.removeAll { $0.leader == sentinel }
      sentinels[index].triedAt = now
      aborted = nil
      note(.failoverStarted(sentinel: sentinel))
      announcedFailover(at: index, name: name, about: instance, now)
    case "+elected-leader": announcedFailover(at: index, name: name, about: instance, now)
    case "+selected-slave", "+promoted-slave":
      announcedFailover(at: index, name: name, about: instance, now)
      if name == "+promoted-slave" {
        // From now on the leader names the promoted node.
        sentinels[index].isPollWanted = true
        if generation?.address == instance.address { generation?.early?.isAnnounced = true }
      }
      wantProbe(instance.address, urgently: true)
    case _ where name.hasPrefix("+failover-state-"):
      announcedFailover(at: index, name: name, about: instance, now)
      // `select-slave` here is `select_slave` in SENTINEL MASTER.
      let state = String(name.dropFirst("+failover-state-".count).map { $0 == "-" ? "_" : $0 })
      // In these two states the leader names the new master already. Its last word, which is kept
      // here, names the old one, which is still about to be replaced.
      if !["reconf_slaves", "update_config"].contains(state) {
        sentinels[index].word?.failoverState = state
      }
      sentinels[index].word?.flags.insert(.failoverInProgress)
      aborted = nil
    case _ where name.hasPrefix("-failover-abort-"):
      announcedAbort(at: index, reason: String(name.dropFirst("-failover-abort-".count)), now)
      sentinels[index].isPollWanted = true
    case "+fix-slave-config", "+slave-reconf-sent", "+slave-reconf-inprog", "+slave-reconf-done",
      "-cmd-link-reconnection", "-pubsub-link-reconnection":
      // These come often, and say nothing about the master.
      return
    case "+failover-end":
      // `+switch-master` follows, and has the sentinel polled.
      break
    case "+role-change" where instance.type == "slave",
      "-role-change" where instance.type == "slave":
      // The list of replicas is asked for when it is due, which is soon while something goes on.
      break
    case "+slave":
      // The next poll fetches the list, because the new replica can be promoted from now on.
      sentinels[index].replicasAt = .min / 2
    case "+sentinel", "+sentinel-invalid-addr": sentinelsChanged(at: index, now)
    default: sentinels[index].isPollWanted = true
    }
    becomeUrgent(now)
  }

  private mutating func announcedAbort(at index: Int, reason: String, _ now: Int64) {
    sentinels[index].word?.failoverState = nil
    sentinels[index].word?.flags.remove(.failoverInProgress)
    let sentinel = sentinels[index]
    let timeout =
      sentinel.word?.failoverTimeoutMilliseconds ?? MasterRecord.usualFailoverTimeoutMilliseconds
    aborted = AbortedFailover(reason: reason, retriedAt: (sentinel.triedAt ?? now) + 2 * timeout)
    note(.failoverAborted(sentinel: sentinel.address, reason: reason))
    // Another leader's failover may have succeeded.
    if timeline?.cutOverMilliseconds == nil {
      timeline?.evidence = "sentinel \(sentinel.address) aborted the failover: \(reason)"
    }
  }

  /// A step of a failover: what is written to the old master from here on may be lost.
  private mutating func announcedFailover(
    at index: Int, name: String, about instance: AnnouncedInstance, _ now: Int64
  ) {
    guard let master = instance.masterAddress else { return }
    let isForced = !sentinels[index].seesObjectivelyDown && !isRefusing(master)
    let isStart: Bool
    switch name {
    case "+try-failover":
      if master == generation?.address { recordFailover(isForced ? .planned : .crash, now) }
      // A sentinel that was not commanded may still lose the election.
      guard isForced else { return }
      isStart = true
    case "+elected-leader", "+failover-state-select-slave": isStart = true
    case "+failover-state-wait-start": return
    default: isStart = false
    }
    failoverHeard(by: index, of: master, isForced: isForced, isStart: isStart, now)
    if instance.type == "slave", failover?.master == master {
      selected(instance.address, by: index, now)
    }
  }
}
