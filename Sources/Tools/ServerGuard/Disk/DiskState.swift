// SPDX-License-Identifier: Apache-2.0
import Failover

/// What a stopped node would load from its disk.
struct DiskState: Equatable, Sendable {
  /// The raw values are part of the ``Beacon``'s reply.
  enum Content: String {
    /// The node has no persistence. A snapshot from its last full resync can be months old.
    case unused
    /// The node should have saved its data but would start empty, as on a rebuilt host.
    case empty
    /// A periodic snapshot, of any age.
    case snapshot
    /// An append-only file, which may lack its last second.
    case log
    /// The node saved everything when it stopped.
    case complete
  }

  /// Why the node cannot start with its files. The raw values are part of the ``Beacon``'s reply.
  enum Defect: String {
    /// Redis fails to load the files, but they still show how new their data is.
    case cannotLoad = "cannot-load"
    /// Data is missing or hidden, so the files cannot be compared either.
    case cannotRead = "cannot-read"
  }

  struct Position: Equatable, Sendable {
    let replicationID: String
    let offset: UInt64
  }

  /// Replicas report their last contact in whole seconds.
  private static let contactMargin = Duration.seconds(2)

  var content: Content
  /// The replication position, which is known only if a snapshot has the same data.
  var position: Position?
  /// When the data last changed, in milliseconds since 1970 on this host's clock.
  var modified: Int64 = 0
  var history: WriteHistory?
  var defect: Defect?

  var hasData: Bool { content != .unused && content != .empty }
  /// Whether the disk lacks at most an unsynced tail of what the node had.
  var isRecent: Bool { content == .log || content == .complete }

  /// Returns nil if the files do not show which is newer.
  func order(to other: Self) -> DataOrder? {
    guard hasData, other.hasData else { return DataOrder(hasData ? 1 : 0, other.hasData ? 1 : 0) }
    let byHistory = other.history.flatMap { history?.order(to: $0) }
    guard byHistory ?? .same == .same, let position, let theirs = other.position,
      position.replicationID == theirs.replicationID
    else { return byHistory }
    return DataOrder(position.offset, theirs.offset)
  }

  /// Whether this disk provably has a write that a running node lacks.
  ///
  /// - Parameter now: Milliseconds since 1970.
  func isAhead(of node: NodeReport, now: Int64) -> Bool {
    guard hasData else { return false }
    if let position, position.replicationID == node.identity.replicationID {
      return position.offset > node.identity.offset
    }
    if let mark = node.timeMark, history?.extends(mark) == true { return true }
    let age = Duration.milliseconds(now) - .milliseconds(history?.last ?? modified)
    // A time in the future means that the clock is wrong, as it can be early in a boot.
    return age >= .zero && node.timeSinceContact ?? .zero >= age + Self.contactMargin
  }

  /// Whether a running node provably has everything on this disk.
  func isContained(in node: NodeIdentity) -> Bool {
    guard let position else { return false }
    return position.replicationID == node.replicationID && position.offset <= node.offset
      || position.replicationID == node.secondReplicationID && position.offset < node.secondOffset
  }
}
