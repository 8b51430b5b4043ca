// SPDX-License-Identifier: Apache-2.0

/// The process at the other end of a client's socket.
package struct Peer: Sendable, Equatable {
  /// The process id, or 0 if it is unknown.
  package let pid: Int32
  /// User id.
  package let uid: UInt32
  /// Group id.
  package let gid: UInt32

  /// Identifies the process for its lifetime; nil if the process cannot be monitored.
  package let processKey: UInt64?

  /// The supplementary groups. They are read only if a rule needs them.
  package let groups: [UInt32]

  /// Stands for groups that the kernel did not report. No real group has this id.
  package static let unknownGroups = [UInt32.max]

  /// A peer's credentials as the kernel gives them.
  package init(
    pid: Int32, uid: UInt32, gid: UInt32, processKey: UInt64? = nil, groups: [UInt32] = []
  ) {
    self.processKey = processKey
    self.groups = groups
    self.pid = pid
    self.uid = uid
    self.gid = gid
  }
}
