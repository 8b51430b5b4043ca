// SPDX-License-Identifier: Apache-2.0

/// Which databases Redis lets connections select, as its replies say. Redis alone knows how many
/// there are and what a user may select.
struct Databases {
  private struct Refusal {
    /// Redis' own words.
    var text: String
    /// When Redis may be asked again.
    var retryMilliseconds: Int64
    /// Whether the present master has refused it.
    var isCurrent = true

    /// Whether the database does not exist: then no higher one exists either (`db.c`,
    /// `selectCommand`).
    var isOutOfRange: Bool { text.hasPrefix("ERR DB index is out of range") }
  }

  /// How long to wait before Redis is asked for a refused database again, so that refused
  /// connections stay few.
  static let retryMilliseconds: Int64 = 5_000
  private static let refusalsMax = 64
  private static let selectedMax = 1024

  private var refusals: [LinkGroupKey: Refusal] = [:]
  /// Databases that a connection has selected. A connection that selects nothing has database 0.
  private var selected: Set<Int> = [0]
  /// The refused databases that the host was told of, with Redis' words.
  private var told: [Int: String] = [:]

  /// Whether a connection has selected the database, or need not select it.
  func isSelectable(_ database: Int) -> Bool { selected.contains(database) }

  /// Why connections cannot select the database; nil: they can, or it is not known.
  func refusal(of key: LinkGroupKey) -> String? {
    guard !refusals.isEmpty, let refusal = refusals[reason(for: key) ?? key], refusal.isCurrent
    else { return nil }
    return refusal.text
  }

  /// The key of the refusal that holds for this key too.
  private func reason(for key: LinkGroupKey) -> LinkGroupKey? {
    if refusals[key] != nil { return key }
    return refusals.first { other, refusal in
      refusal.isOutOfRange && other.version == key.version && other.database <= key.database
    }?.key
  }

  /// Whether a connection may ask Redis for a database; after a refusal only now and then. A caller
  /// that gets true must ask.
  mutating func mayAsk(_ key: LinkGroupKey, now: Int64) -> Bool {
    guard !refusals.isEmpty, let reason = reason(for: key), let refusal = refusals[reason] else {
      return true
    }
    guard refusal.retryMilliseconds <= now else { return false }
    refusals[reason]?.retryMilliseconds = now + Self.retryMilliseconds
    return true
  }

  /// Notes that a connection has selected a database. Returns whether the host must be told, since
  /// it knows of a refusal.
  mutating func recordSelection(_ key: LinkGroupKey) -> Bool {
    if selected.count < Self.selectedMax { selected.insert(key.database) }
    guard !refusals.isEmpty || !told.isEmpty else { return false }
    refusals[key] = nil
    // The limit that these refusals showed was wrong, or is gone.
    for (other, refusal) in refusals where refusal.isOutOfRange && other.database <= key.database {
      refusals[other] = nil
    }
    let isRefused = refusals.keys.contains { $0.database == key.database }
    return !isRefused && told.removeValue(forKey: key.database) != nil
  }

  /// Notes that Redis refuses a database. Returns whether the host must be told.
  mutating func recordRefusal(_ key: LinkGroupKey, _ text: String, now: Int64) -> Bool {
    if key.database != 0 { selected.remove(key.database) }
    let refusal = Refusal(text: text, retryMilliseconds: now + Self.retryMilliseconds)
    if refusal.isOutOfRange {
      for (other, former) in refusals
      where former.isOutOfRange && other.version == key.version && other.database > key.database {
        refusals[other] = nil
      }
    }
    refusals[key] = refusal
    if refusals.count > Self.refusalsMax,
      let oldest = refusals.min(by: { $0.value.retryMilliseconds < $1.value.retryMilliseconds })
    {
      refusals[oldest.key] = nil
    }
    guard told[key.database] != text else { return false }
    guard told.count < Self.refusalsMax || told[key.database] != nil else { return false }
    told[key.database] = text
    return true
  }

  /// Lets refused databases be asked for again: there is another master, or there are other
  /// settings.
  mutating func askAgain(now: Int64) {
    for key in refusals.keys {
      refusals[key]?.isCurrent = false
      refusals[key]?.retryMilliseconds = now
    }
  }
}
