// SPDX-License-Identifier: Apache-2.0

/// A replica as its master lists it in `INFO replication`.
package struct ConnectedReplica: Hashable, Sendable {
  /// The address that the replica announces. Sentinel discovers it at this address.
  package var address: NodeAddress
  /// The replication offset that it has acknowledged; nil during a full synchronization.
  package var offset: UInt64?

  /// Parses a line such as `slave0:ip=...,port=...,state=online,offset=...`; nil for other lines.
  package init?(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>) {
    guard name.starts(with: "slave".utf8), let last = name.last, (48...57).contains(last) else {
      return nil
    }
    let fields = value.split(separator: UInt8(ascii: ","))
    func field(_ prefix: String) -> String {
      let found = fields.first { $0.starts(with: prefix.utf8) } ?? []
      return String(decoding: found.dropFirst(prefix.utf8.count), as: UTF8.self)
    }
    guard let address = NodeAddress(host: field("ip="), portText: field("port=")) else {
      return nil
    }
    self.address = address
    offset = field("state=") == "online" ? UInt64(field("offset=")) ?? 0 : nil
  }
}

/// The replicas that Sentinel can promote. Decides whether a write survives a failover.
///
/// The count that `WAIT` returns cannot decide that, because it includes replicas that are never
/// promoted. Any sentinel may lead the next failover, and its first choice may fail together with
/// the master, so every eligible replica in every sentinel's list needs the write.
package struct ReplicaRoster: Sendable, Equatable {
  /// One replica in a sentinel's list.
  struct Member: Equatable {
    /// Every address under which the sentinel knows it.
    var addresses: [NodeAddress]
    var priority: Int
    /// The sentinel would skip it now: it is marked down, or its link has been down for too long.
    var isDown: Bool
    /// It has reported no offset, so Sentinel ranks it last among replicas of its priority.
    var isEmpty: Bool
    /// It was the previous master, and may announce an address that Sentinel does not know yet.
    var isFormerMaster: Bool
  }

  /// What one sentinel knows.
  struct List: Equatable {
    var members: [Member]
    /// Replicas with `replica-announced no` that are not among the members.
    var unidentifiedCount: Int
  }

  /// A replica that needs a write and has not acknowledged it.
  package struct Missing: Sendable, Equatable {
    /// Its address, or a description if the address is unknown.
    package let name: String
    /// Sentinel would not promote it now, but could once it is back.
    package let isDown: Bool
  }

  var lists: [List]
  /// After a planned failover, the previous master is not a replica yet.
  var isFormerMasterJoining: Bool

  /// How many acknowledgements are likely to be enough. Only a hint for the first `WAIT`.
  package var expectedCount: Int {
    lists.map { list in
      list.unidentifiedCount + list.members.count { $0.priority > 0 && !$0.isDown && !$0.isEmpty }
    }.max() ?? 0
  }

  /// Whether a replica has priority 0.
  package var hasUnpromotable: Bool {
    lists.contains { $0.members.contains { $0.priority == 0 } }
  }

  /// Whether a replica that can be promoted has reached `offset`, or no such replica exists.
  package func isOnAnyPromotable(_ offset: UInt64, _ connected: [ConnectedReplica]) -> Bool {
    let members = lists.flatMap(\.members)
    let excluded = members.filter { $0.priority == 0 }.flatMap(\.addresses)
    return !members.contains { $0.priority > 0 }
      || connected.contains { $0.hasReached(offset) && !excluded.contains($0.address) }
  }

  /// The replicas that Sentinel could promote and that have not reached `offset`.
  ///
  /// - Parameter includesDown: Whether replicas that are down always need the write. If false, they
  ///   are skipped when Sentinel would prefer one that has it even after they return.
  package func missing(
    _ offset: UInt64, _ connected: [ConnectedReplica], includesDown: Bool
  ) -> [Missing] {
    var all: [Missing] = []
    for list in lists {
      for replica in missing(in: list, offset, connected, includesDown)
      where !all.contains(replica) { all.append(replica) }
    }
    return all
  }

  private func missing(
    in list: List, _ offset: UInt64, _ connected: [ConnectedReplica], _ includesDown: Bool
  ) -> [Missing] {
    let online = connected.filter { $0.offset != nil }
    // Unannounced replicas, and new ones that Sentinel will discover within ten seconds.
    let unlisted = online.filter { replica in
      !list.members.contains { $0.addresses.contains(replica.address) }
    }
    var result = unlisted.filter { !$0.hasReached(offset) }.map {
      Missing(name: "\($0.address)", isDown: false)
    }
    if unlisted.count < list.unidentifiedCount {
      result.append(Missing(name: "a replica with replica-announced no", isDown: false))
    }
    let holders =
      list.members.filter { member in
        online.contains { member.addresses.contains($0.address) && $0.hasReached(offset) }
      } + holdersUnderOtherNames(list, online, unlisted.filter { $0.hasReached(offset) })
    let best = holders.filter { $0.priority > 0 && !$0.isDown }.map(\.priority).min()
    for member in list.members where member.priority > 0 && !holders.contains(member) {
      let isOnline = online.contains { member.addresses.contains($0.address) }
      let isOutranked =
        includesDown
        ? member.isFormerMaster && isFormerMasterJoining
        : member.isDown || member.isEmpty && !isOnline
      if isOutranked, let best, best <= member.priority { continue }
      let name = member.addresses.first.map { "\($0)" } ?? ""
      result.append(Missing(name: name, isDown: member.isDown))
    }
    return result
  }

  /// Members that the master lists under another name, such as a host name instead of an IP
  /// address. They cannot be told apart, so they count only if there are enough acknowledgements
  /// for all of them.
  private func holdersUnderOtherNames(
    _ list: List, _ online: [ConnectedReplica], _ acknowledged: [ConnectedReplica]
  ) -> [Member] {
    let unmatched = list.members.filter { member in
      !member.isDown && !online.contains { member.addresses.contains($0.address) }
        && acknowledged.contains { member.mayBe($0.address) }
    }
    let available = acknowledged.count - list.unidentifiedCount
    return [unmatched, unmatched.filter { !$0.isEmpty }].first { $0.count <= available } ?? []
  }
}

extension ReplicaRoster.Missing {
  private static let marker = " missing on "
  private static let downMarker = " (down)"

  /// The end of an `UNREPLICATED` error, which names the replicas.
  package static func suffix(_ replicas: [Self]) -> String {
    replicas.map { ";\(marker)\($0.name)\($0.isDown ? downMarker : "")" }.joined()
  }

  /// The replicas that an `UNREPLICATED` error names.
  package static func all(in error: String) -> [Self] {
    error.split(separator: ";").filter { $0.hasPrefix(marker) }.map { part in
      let isDown = part.hasSuffix(downMarker)
      let name = part.dropFirst(marker.count).dropLast(isDown ? downMarker.count : 0)
      return Self(name: String(name), isDown: isDown)
    }
  }
}

extension ReplicaRoster.Member {
  fileprivate func mayBe(_ other: NodeAddress) -> Bool {
    addresses.contains {
      $0.port == other.port && (isFormerMaster || $0.isIPAddress != other.isIPAddress)
    }
  }
}

extension ConnectedReplica {
  fileprivate func hasReached(_ target: UInt64) -> Bool { offset.map { $0 >= target } ?? false }
}

extension NodeAddress {
  fileprivate var isIPAddress: Bool {
    host.contains(":") || host.utf8.allSatisfy { (0x30...0x39).contains($0) || $0 == 0x2e }
  }
}
