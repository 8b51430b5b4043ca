// SPDX-License-Identifier: Apache-2.0

/// A replica as its master lists it in `INFO replication`.
package struct ConnectedReplica: Hashable, Sendable {
  /// The address that the replica announces. Sentinel discovers it at this address.
  package var address: NodeAddress
  /// The replication offset that it has acknowledged; nil during a full synchronization.
  package var offset: UInt64?
  /// The time since its last acknowledgement; 0 unless it is online.
  private var lagSeconds: UInt32 = 0

  package init(address: NodeAddress, offset: UInt64?, lagSeconds: UInt32 = 0) {
    (self.address, self.offset, self.lagSeconds) = (address, offset, lagSeconds)
  }

  /// Whether this field of `INFO replication` describes a replica.
  package static func isField(_ name: ArraySlice<UInt8>) -> Bool {
    name.starts(with: "slave".utf8) && name.last.map { (48...57).contains($0) } == true
  }

  /// Parses a line such as `slave0:ip=...,port=...,state=online,offset=...`. Returns nil for other
  /// lines, and for a replica without a TCP port.
  package init?(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>) {
    guard Self.isField(name) else { return nil }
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
    lagSeconds = UInt32(field("lag=")) ?? 0
  }

  /// An upper bound on the time of its last acknowledgement, in milliseconds. Redis subtracts whole
  /// seconds, so the lag can be up to a second too high.
  func acknowledgedBefore(listedAt now: Int64) -> Int64 { now - (Int64(lagSeconds) - 1) * 1000 }

  /// False until it has loaded its snapshot. While it loads, it is online with offset 0.
  var hasAcknowledged: Bool { hasReached(1) }

  /// Whether it has acknowledged nothing since it connected, or since it fell silent.
  ///
  /// - Parameter silent: See ``SilentReplicas/offsets``.
  func isAbsent(silent: [NodeAddress: UInt64]) -> Bool { !hasReached((silent[address] ?? 0) + 1) }

  /// Whether it keeps acknowledging. A running replica does so every second.
  package var isLive: Bool { hasAcknowledged && lagSeconds < 2 }

  /// Whether it is replicating and has acknowledged this offset.
  func hasReached(_ target: UInt64) -> Bool { offset.map { $0 >= target } ?? false }
}
