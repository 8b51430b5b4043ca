// SPDX-License-Identifier: Apache-2.0

/// The process at the other end of a client's socket.
public struct Peer: Sendable, Equatable {
  /// Process id, 0 where unknown.
  public let pid: Int32
  /// User id.
  public let uid: UInt32
  /// Group id.
  public let gid: UInt32

  /// Names the process for as long as it lives; nil where it cannot be watched.
  public let processKey: UInt64?

  /// The process' other groups; only known where a rule names a group.
  public let groups: [UInt32]

  /// Stands for groups that the kernel did not report. No real group has this id.
  package static let unknownGroups = [UInt32.max]

  /// A peer's credentials as the kernel gives them.
  public init(
    pid: Int32, uid: UInt32, gid: UInt32, processKey: UInt64? = nil, groups: [UInt32] = []
  ) {
    self.processKey = processKey
    self.groups = groups
    self.pid = pid
    self.uid = uid
    self.gid = gid
  }
}
