// SPDX-License-Identifier: Apache-2.0

/// Tracks which databases can be selected. Only Redis knows how many exist and which a user may
/// use.
struct Databases {
  private struct Refusal {
    var text: String
    var retryMilliseconds: Int64
    /// Whether the current master has refused it.
    var isCurrent = true

    /// Whether the database does not exist: then no higher one exists either (`db.c`,
    /// `selectCommand`).
    var isOutOfRange: Bool { text.hasPrefix("ERR DB index is out of range") }
  }

  /// The pause before trying a refused database again, which limits the failed connections.
  static let retryMilliseconds: Int64 = 5_000
  private static let refusalsMax = 64
  private static let selectedMax = 1024

  private var refusals: [LinkGroupKey: Refusal] = [:]
  /// Databases that a connection has selected. A connection that selects nothing has database 0.
  private var selected: Set<Int> = [0]
  /// The refusals that were reported to the host, with Redis' error.
  private var told: [Int: String] = [:]

  /// Whether a connection has selected the database, or need not select it.
  func isSelectable(_ database: Int) -> Bool { selected.contains(database) }

  /// Returns Redis' error if the database is known to be refused.
  func refusal(of key: LinkGroupKey) -> String? {
    guard !refusals.isEmpty, let refusal = refusals[reason(for: key) ?? key], refusal.isCurrent
    else { return nil }
    return refusal.text
  }

  /// Returns the key of the refusal that also applies to this key.
  private func reason(for key: LinkGroupKey) -> LinkGroupKey? {
    if refusals[key] != nil { return key }
    return refusals.first { other, refusal in
      refusal.isOutOfRange && other.version == key.version && other.database <= key.database
    }?.key
  }

  /// Whether a connection may try a database, which is rate-limited after a refusal. A caller that
  /// gets true must try.
  mutating func mayAsk(_ key: LinkGroupKey, now: Int64) -> Bool {
    guard !refusals.isEmpty, let reason = reason(for: key), let refusal = refusals[reason] else {
      return true
    }
    guard refusal.retryMilliseconds <= now else { return false }
    refusals[reason]?.retryMilliseconds = now + Self.retryMilliseconds
    return true
  }

  /// Records a successful selection. Returns whether to notify the host that a refusal has
  /// ended.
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

  /// Notes that Redis refuses a database. Returns whether to notify the host.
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

  /// Allows refused databases to be tried again, after a change of master or settings.
  mutating func askAgain(now: Int64) {
    for key in refusals.keys {
      refusals[key]?.isCurrent = false
      refusals[key]?.retryMilliseconds = now
    }
  }
}
