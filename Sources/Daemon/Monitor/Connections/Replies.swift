// SPDX-License-Identifier: Apache-2.0

import Failover
import RESP

// Parses the replies of Sentinel and Redis into the tracker's observations.

extension MasterRecord {
  /// From the flat map of `SENTINEL MASTER`.
  init?(_ value: RESPValue) {
    guard let fields = value.dictionary,
      let epoch = fields["config-epoch"]?.clampedInteger, Self.epochs.contains(epoch),
      let flags = fields["flags"]?.text
    else { return nil }
    self.init(
      configEpoch: UInt64(epoch), flags: .parse(flags),
      failoverState: fields["failover-state"]?.text,
      quorum: Int(fields["quorum"]?.clampedInteger ?? 1),
      otherSentinels: Int(fields["num-other-sentinels"]?.clampedInteger ?? 0),
      downAfterMilliseconds: fields["down-after-milliseconds"]?.clampedInteger ?? 0,
      silentMilliseconds: fields["last-ok-ping-reply"]?.clampedInteger ?? 0,
      failoverTimeoutMilliseconds: fields["failover-timeout"]?.clampedInteger
        ?? Self.usualFailoverTimeoutMilliseconds,
      runID: fields["runid"]?.text.flatMap { $0.isEmpty ? nil : $0 })
    infoAgeMilliseconds = Self.infoAge(fields)
    restriction = QuorumRestriction(quorum: quorum)
    quorum -= restriction.rawValue
  }

  fileprivate static func infoAge(_ fields: [String: RESPValue]) -> Int64? {
    fields["info-refresh"]?.clampedInteger.map { min(max($0, 0), millisecondsMax) }
  }

  /// Plausible epochs. Each failover adds one, so a larger value is bogus and would outrank every
  /// real failover.
  private static let epochs: ClosedRange<Int64> = 0...Int64(UInt32.max)
}

extension PeerSentinel {
  /// From an element of `SENTINEL SENTINELS`.
  package init?(_ value: RESPValue) {
    guard let fields = value.dictionary, let id = fields["runid"]?.text, !id.isEmpty,
      let address = NodeAddress(fields: fields)
    else { return nil }
    self.init(address: address, id: id, flags: .parse(fields["flags"]?.text ?? ""))
  }
}

extension ReplicaRecord {
  /// Parses `SENTINEL REPLICAS`, merging entries with the same `run_id`. A sentinel may list a node
  /// under both its host name and its IP address.
  static func all(_ values: [RESPValue]) -> [ReplicaRecord] {
    var all: [ReplicaRecord] = []
    var indices: [String: Int] = [:]
    for replica in values.compactMap({ ReplicaRecord($0) }) {
      if let index = replica.runID.flatMap({ indices[$0] }) {
        all[index].aliases.append(replica.address)
        // The sentinel reads the role on a separate timer for each address.
        if replica.isReportedAsMaster {
          (all[index].isReportedAsMaster, all[index].infoAgeMilliseconds) = (true, nil)
        }
        continue
      }
      if let runID = replica.runID { indices[runID] = all.count }
      all.append(replica)
    }
    return all
  }

  /// From an element of `SENTINEL REPLICAS`.
  package init?(_ value: RESPValue) {
    guard let fields = value.dictionary, let address = NodeAddress(fields: fields) else {
      return nil
    }
    self.init(
      address: address, flags: .parse(fields["flags"]?.text ?? ""),
      priority: Int(fields["slave-priority"]?.clampedInteger ?? 100),
      isLinkedToMaster: fields["master-link-status"]?.text == "ok",
      offset: UInt64(max(0, fields["slave-repl-offset"]?.clampedInteger ?? 0)))
    runID = fields["runid"]?.text.flatMap { $0.isEmpty ? nil : $0 }
    infoAgeMilliseconds = MasterRecord.infoAge(fields)
    linkDownMilliseconds = fields["master-link-down-time"]?.clampedInteger ?? 0
    isReportedAsMaster = fields["role-reported"]?.text == "master"
  }
}

extension NodeAddress {
  /// From `ip` and `port`. With `resolve-hostnames`, `ip` may be a host name.
  init?(fields: [String: RESPValue]) {
    guard let host = fields["ip"]?.text, let port = fields["port"]?.text else { return nil }
    self.init(host: host, portText: port)
  }
}

extension SentinelPoll {
  /// Sent once for each connection, because its reply does not change.
  static let handshake = [["SENTINEL", "MYID"]]

  /// The commands of a poll, optionally including the lists of sentinels and replicas.
  static func commands(masterName: String, withLists: Bool) -> [[String]] {
    var commands = [
      ["SENTINEL", "MASTER", masterName],
      ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName],
    ]
    if withLists {
      commands.append(["SENTINEL", "SENTINELS", masterName])
      commands.append(["SENTINEL", "REPLICAS", masterName])
      commands.append(["INFO", "sentinel"])
    }
    return commands
  }

  /// Parses the replies to `handshake` and `commands`.
  init(address: NodeAddress, replies: [RESPValue]) throws(ConnectionError) {
    guard replies.count >= 3, let id = try Self.known(replies[0])?.text else {
      throw ConnectionError(
        failure: .malformed("SENTINEL MYID failed; Sentinel 6.2 or later is required"))
    }
    self.init(
      address: address, id: id, record: try Self.record(replies[1]),
      master: try Self.address(replies[2]))
    if replies.count >= 6 {
      peers = (try Self.known(replies[3])?.elements ?? []).compactMap { PeerSentinel($0) }
      let listed = try Self.known(replies[4])?.elements ?? []
      replicas = ReplicaRecord.all(listed)
      let total = replies[1].dictionary?["num-slaves"]?.clampedInteger ?? 0
      unannouncedCount = max(Int(clamping: total), listed.count) - listed.count
      isTilted = replies[5].infoField("sentinel_tilt").map { $0 != "0" }
    }
  }

  /// Nil when the sentinel does not know the name.
  private static func known(_ reply: RESPValue) throws(ConnectionError) -> RESPValue? {
    switch reply {
    case .error(let message):
      if message.hasPrefix("ERR No such master") { return nil }
      throw .classify(message)
    case .null: return nil
    case .simple, .integer, .bulk, .array, .map, .set, .double, .boolean, .bigNumber, .verbatim,
      .push:
      return reply
    }
  }

  private static func record(_ reply: RESPValue) throws(ConnectionError) -> MasterRecord? {
    guard let reply = try known(reply) else { return nil }
    guard let record = MasterRecord(reply) else {
      throw ConnectionError(failure: .malformed("SENTINEL MASTER without epoch or flags"))
    }
    return record
  }

  private static func address(_ reply: RESPValue) throws(ConnectionError) -> NodeAddress? {
    guard let fields = try known(reply)?.elements else { return nil }
    guard fields.count == 2, let host = fields[0].text, let port = fields[1].text,
      let address = NodeAddress(host: host, portText: port)
    else {
      throw ConnectionError(failure: .malformed("GET-MASTER-ADDR-BY-NAME without an address"))
    }
    return address
  }
}

extension NodeIdentity {
  /// Sent once for each connection, because the process behind a connection cannot change.
  static let handshake = [["INFO", "server"]]

  /// The commands of a probe.
  static func commands(withMaintenance: Bool) -> [[String]] {
    let commands = [["INFO", "replication"]]
    return withMaintenance ? commands + [["EXISTS", MasterTracker.maintenanceKey]] : commands
  }

  /// Parses the replies to `handshake` and `commands`.
  ///
  /// - Parameter dialedAt: When their connection was dialed. Without it, the start stays unknown.
  init(replies: [RESPValue], dialedAt: Int64? = nil) throws(ConnectionError) {
    for reply in replies.prefix(2) {
      if case .error(let message) = reply { throw .classify(message) }
    }
    guard replies.count >= 2, let runID = replies[0].infoField("run_id") else {
      throw ConnectionError(failure: .malformed("INFO server without run_id"))
    }
    // A sentinel's `INFO replication` is empty.
    let info = replies[1]
    let mode = replies[0].infoField("server_mode") ?? replies[0].infoField("redis_mode")
    guard let role = info.infoField("role") ?? (mode == "sentinel" ? mode : nil) else {
      throw ConnectionError(failure: .malformed("INFO replication without a role"))
    }
    self.init(
      role: role, runID: runID, replicationID: info.infoField("master_replid") ?? "",
      secondReplicationID: info.infoField("master_replid2") ?? "",
      secondOffset: info.infoField("second_repl_offset").flatMap { Int64($0) } ?? -1)
    if isMaster { readMaster(info) } else { readReplica(info) }
    // The uptime is negative if the node's clock was set back.
    if let uptime = replies[0].infoField("uptime_in_seconds").flatMap({ UInt32($0) }) {
      uptimeMilliseconds = Int64(uptime) * 1000
      if let dialedAt { dateStart(dialedAt: dialedAt) }
    }
    if replies.count > 2 { maintenance = Self.maintenance(replies[2]) }
  }

  /// Redis rejects this whenever a disk error makes it reject writes.
  static let diskCheck = ["PING"]

  mutating func readDiskCheck(_ reply: RESPValue?) {
    if case .error(let text)? = reply { hasDiskError = text.hasPrefix("MISCONF") }
  }

  private mutating func readMaster(_ info: RESPValue) {
    offset = info.infoField("master_repl_offset").flatMap { UInt64($0) } ?? 0
    backlogOffset = info.infoField("repl_backlog_first_byte_offset").flatMap { UInt64($0) } ?? 0
    needsReplicas = info.infoField("min_slaves_good_slaves") != nil
    // `slave0:ip=...,port=...,state=online,...`
    info.forEachInfoLine { name, value in
      guard ConnectedReplica.isField(name) else { return }
      if let replica = ConnectedReplica(name: name, value: value) {
        replicas.append(replica)
      } else {
        hasPortlessReplica = true
      }
      let fields = value.split(separator: UInt8(ascii: ","))
      if fields.contains(where: { $0.elementsEqual("state=online".utf8) }) { replicaCount += 1 }
    }
  }

  private mutating func readReplica(_ info: RESPValue) {
    offset = info.infoField("slave_repl_offset").flatMap { UInt64($0) } ?? 0
    isLinkedToMaster = info.infoField("master_link_status") == "up"
    let downSeconds = info.infoField("master_link_down_since_seconds").flatMap { Int64($0) }
    isLinkLongDown = downSeconds.map { !(0..<10).contains($0) } ?? false
    isAnnounced = info.infoField("replica_announced") != "0"
    priority = info.infoField("slave_priority").flatMap { Int($0) } ?? priority
    if let host = info.infoField("master_host"), let port = info.infoField("master_port") {
      master = NodeAddress(host: host, portText: port)
    }
  }

  /// Parses the reply about the maintenance key. A replica that does not serve stale data cannot
  /// answer once its master is gone, so the master's last reply counts instead.
  private static func maintenance(_ reply: RESPValue) -> Maintenance {
    if case .error(let text) = reply {
      return text.hasPrefix("MASTERDOWN") ? .none : .unreadable(text)
    }
    return reply.clampedInteger == 0 ? .none : .marked
  }
}
