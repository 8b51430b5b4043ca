// SPDX-License-Identifier: Apache-2.0

/// Divides a link's unsent commands into those before, in and behind the next ``Envelope``.
struct EnvelopePlan {
  enum Role {
    case needsStamp
    /// The command needs a stamp, and must not share a transaction.
    case needsOwnEnvelope
    /// The command needs no stamp, and may share a transaction.
    case mayJoin
    case staysOutside
    /// A command of the ``Barrier``, which can be repeated if the envelope is aborted.
    case mayFollow

    /// The role if the command must not share a transaction.
    var unbatched: Role {
      self == .needsStamp ? .needsOwnEnvelope : self == .mayJoin ? .staysOutside : self
    }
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
  /// Whether the writes get ``SingleEnvelopes`` instead. Ending the batch early would cost a round
  /// trip for each command that cannot join.
  private(set) var isAbandoned = false

  /// Adds commands that all need a stamp. Returns false, and adds none, unless they all fit.
  mutating func add(writes entry: InFlightEntry) -> Bool {
    guard fits(Int(entry.count), byteCount: entry.byteCount) else { return false }
    inside.count += Int(entry.count)
    inside.byteCount += entry.byteCount
    return true
  }

  private func fits(_ count: Int, byteCount: Int) -> Bool {
    behind.count == 0 && inside.count + count <= Self.commandsMax
      && inside.byteCount + byteCount <= Self.bytesMax
  }

  /// Returns false if this command, and all later ones, are not part of the plan.
  mutating func add(_ role: Role, byteCount: Int) -> Bool {
    let fits = fits(1, byteCount: byteCount)
    switch role {
    case .needsStamp where fits: inside.add(byteCount)
    case .needsOwnEnvelope: isAbandoned = true
    case .needsStamp where inside.count == 0: isAbandoned = true
    case _ where inside.count == 0: before.add(byteCount)
    case .mayJoin where fits: inside.add(byteCount)
    case .mayFollow: behind.add(byteCount)
    case .staysOutside: isAbandoned = true
    case .needsStamp, .mayJoin: return false
    }
    return !isAbandoned
  }
}
