// SPDX-License-Identifier: Apache-2.0

/// Divides a link's unsent commands into those before, in and behind the next ``Envelope``.
struct EnvelopePlan {
  enum Role {
    case needsStamp
    /// It has the same reply inside a transaction.
    case mayJoin
    case staysOutside
    /// A command of the ``Barrier``, which can be repeated if the envelope is aborted.
    case mayFollow
  }

  struct Part {
    var count = 0
    var byteCount = 0

    fileprivate mutating func add(_ bytes: Int) {
      (count, byteCount) = (count + 1, byteCount + bytes)
    }
  }

  /// These limit how long Redis is blocked, and how many bytes are copied.
  private static let commandsMax = 512
  static let bytesMax = 1 << 20

  private(set) var before = Part()
  private(set) var inside = Part()
  private(set) var behind = Part()

  /// Returns false if this command, and all later ones, must wait for the envelope's reply.
  mutating func add(_ role: Role, byteCount: Int) -> Bool {
    let fits =
      behind.count == 0 && inside.count < Self.commandsMax
      && inside.byteCount + byteCount <= Self.bytesMax
    switch role {
    case .needsStamp where fits: inside.add(byteCount)
    case _ where inside.count == 0: before.add(byteCount)
    case .mayJoin where fits: inside.add(byteCount)
    case .mayFollow: behind.add(byteCount)
    case .needsStamp, .mayJoin, .staysOutside: return false
    }
    return true
  }
}
