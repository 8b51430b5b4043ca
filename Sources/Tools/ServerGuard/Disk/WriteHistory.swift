// SPDX-License-Identifier: Apache-2.0

/// How one node's data relates to another's.
enum DataOrder {
  case older, same, newer

  init<Value: Comparable>(_ own: Value, _ other: Value) {
    self = own == other ? .same : own < other ? .older : .newer
  }
}

/// The end of a node's history, as a series of time marks.
///
/// Append-only files have no replication offset. But exactly-once writes renew the TTL of their
/// stamp key, and Redis replicates and saves that as an absolute time on the master's clock. Each
/// such time, minus the TTL, is a *time mark*, and is the same on every node that has it.
struct WriteHistory: Equatable, Sendable {
  static let marksMax = 8192

  /// In milliseconds since 1970, and in the order of writing.
  var marks: [Int64]
  /// The last mark that is, or may be, from a daemon's registration. Daemons register as soon as
  /// they use a new master, so this mark serves as an epoch.
  var lastRegistration: Int64
  /// How many writes follow the last mark; nil if that mark is from a snapshot.
  var laterWriteCount: Int64?

  var last: Int64 { marks.last ?? 0 }

  /// Whether this history has the mark, and continues after it.
  func extends(_ mark: Int64) -> Bool { last != mark && marks.contains(mark) }

  private func lacks(_ mark: Int64) -> Bool { mark >= marks.first ?? .max && !marks.contains(mark) }

  /// The masters' clocks decide only if neither history contains the end of the other.
  func order(to other: Self) -> DataOrder {
    guard last != other.last else {
      guard let own = laterWriteCount, let theirs = other.laterWriteCount else { return .same }
      return DataOrder(own, theirs)
    }
    if extends(other.last) != other.extends(last) { return extends(other.last) ? .newer : .older }
    guard lacks(other.last), other.lacks(last) else { return DataOrder(last, other.last) }
    // The histories have diverged. Registrations decide first, because a replaced master can have
    // written later than its successor.
    let order = DataOrder(registration(unknownTo: other), other.registration(unknownTo: self))
    return order == .same ? DataOrder(last, other.last) : order
  }

  private func registration(unknownTo other: Self) -> Int64 {
    other.lacks(lastRegistration) ? lastRegistration : .min
  }
}
