// SPDX-License-Identifier: Apache-2.0

/// An event that a sentinel published about our master, its replicas or its sentinels.
enum Announcement: Equatable {
  case tilt(isOn: Bool)
  case switchedMaster(to: NodeAddress)
  case sentinelMoved(id: String)
  case sentinelsChanged
  case subjectivelyDown(master: NodeAddress, isOn: Bool)
  case objectivelyDown(NodeAddress, isOn: Bool)
  case replicaHealthChanged
  case replicaAdded
  /// See ``HandoverNotice``.
  case handover(master: NodeAddress)
  case failover(FailoverStep)
  case failoverAborted(reason: String)
  /// Needs no extra poll. `+switch-master` follows `+failover-end`, and a replica's role
  /// change shows in the next list, which is due soon during an incident.
  case progress
  case other

  /// A step of a failover. From here on, writes to the old master may be lost.
  struct FailoverStep: Equatable {
    enum Kind: Equatable {
      case attempt, elected, selected, promoted
      /// The suffix of a `+failover-state-` event, such as `select-slave`.
      case state(String)
    }

    var kind: Kind
    /// The node that the event is about: the master or the selected replica.
    var node: NodeAddress
    var isAboutReplica: Bool
    /// The master that is being replaced, if the event says.
    var master: NodeAddress?
  }

  /// Returns nil for an event that is malformed, irrelevant, or about another master.
  ///
  /// - Parameter resolve: Maps the sentinel's name for a node to ours.
  init?(name: String, payload: String, masterName: String, resolve: (NodeAddress) -> NodeAddress) {
    guard name.hasPrefix("+") || name.hasPrefix("-"), name.utf8.count <= 64,
      payload.utf8.count <= 1024
    else { return nil }
    let fields = payload.split(separator: " ").map(String.init)
    switch name {
    case "+tilt", "-tilt": self = .tilt(isOn: name == "+tilt")
    case "+switch-master":
      // `name old-ip old-port new-ip new-port`
      guard fields.count == 5, fields[0] == masterName,
        let new = NodeAddress(host: fields[3], portText: fields[4])
      else { return nil }
      self = .switchedMaster(to: new)
    case "+sentinel-address-switch":
      // `master name ip port ip NEW-IP port NEW-PORT for ID`
      guard fields.count == 10, fields[1] == masterName else { return nil }
      self = .sentinelMoved(id: fields[9])
    case "+set" where fields.dropFirst(4).elementsEqual(HandoverNotice.arguments):
      // `master name ip port option ...`
      guard fields[1] == masterName, let node = NodeAddress(host: fields[2], portText: fields[3])
      else { return nil }
      self = .handover(master: resolve(node))
    default:
      // `type name ip port [@ master ip port] ...`
      guard fields.count >= 4, let node = NodeAddress(host: fields[2], portText: fields[3]) else {
        return nil
      }
      var master: NodeAddress? = node
      if fields[0] == "master" {
        guard fields[1] == masterName else { return nil }
      } else {
        guard fields.count >= 6, fields[4] == "@", fields[5] == masterName else { return nil }
        master = fields.count >= 8 ? NodeAddress(host: fields[6], portText: fields[7]) : nil
      }
      self.init(name: name, type: fields[0], node: resolve(node), master: master.map(resolve))
    }
  }

  private init?(name: String, type: String, node: NodeAddress, master: NodeAddress?) {
    func step(_ kind: FailoverStep.Kind) -> Announcement {
      .failover(
        FailoverStep(kind: kind, node: node, isAboutReplica: type == "slave", master: master))
    }
    switch (name, type) {
    case ("+sdown", "master"), ("-sdown", "master"):
      self = .subjectivelyDown(master: node, isOn: name == "+sdown")
    case ("+sdown", "slave"), ("-sdown", "slave"): self = .replicaHealthChanged
    case ("+odown", _), ("-odown", _): self = .objectivelyDown(node, isOn: name == "+odown")
    case ("+try-failover", _): self = step(.attempt)
    case ("+elected-leader", _): self = step(.elected)
    case ("+selected-slave", _): self = step(.selected)
    case ("+promoted-slave", _): self = step(.promoted)
    case _ where name.hasPrefix("+failover-state-"):
      self = step(.state(String(name.dropFirst("+failover-state-".count))))
    case _ where name.hasPrefix("-failover-abort-"):
      self = .failoverAborted(reason: String(name.dropFirst("-failover-abort-".count)))
    case ("+fix-slave-config", _), ("+slave-reconf-sent", _), ("+slave-reconf-inprog", _),
      ("+slave-reconf-done", _), ("-cmd-link-reconnection", _), ("-pubsub-link-reconnection", _):
      // These are frequent and say nothing about the master.
      return nil
    case ("+failover-end", _), ("+role-change", "slave"), ("-role-change", "slave"):
      self = .progress
    case ("+slave", _): self = .replicaAdded
    case ("+sentinel", _), ("+sentinel-invalid-addr", _), ("+sdown", "sentinel"),
      ("-sdown", "sentinel"):
      self = .sentinelsChanged
    default: self = .other
    }
  }
}
