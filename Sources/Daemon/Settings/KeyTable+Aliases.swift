// SPDX-License-Identifier: Apache-2.0

// Clearer names for released settings. Input may use either name. Text for people uses the alias,
// while output for programs keeps the released name and its values.
extension KeyTable {
  /// A key under its current name, for each key that has been renamed.
  static let aliases: [Key] = all.compactMap { key in
    guard let path = newPaths[key.path] else { return nil }
    let alias = key.renamed(to: path)
    return booleanWords[key.path].map { alias.asBoolean(on: $0.on, off: $0.off) } ?? alias
  }

  /// Every key under its current name, in the order of ``all``.
  static let current: [Key] = all.map { key in aliases.first { $0.id == key.id } ?? key }

  /// The released keys that have an alias.
  static let renamed: [Key] = all.filter { newPaths[$0.path] != nil }

  /// The current name of the key with this released name.
  static func currentName(of path: String) -> String { newPaths[path] ?? path }

  private static let newPaths = [
    "pool.shards": "pool.workers",
    "pool.linksPerShard": "pool.linksPerWorker",
    "pool.sparesPerShard": "pool.sparesPerWorker",
    "pool.leasedPerShard": "pool.leasedPerWorker",
    "failover.hasten": "failover.fastFailover",
    "failover.hopeless": "failover.whenImpossible",
    "failover.lostPops": "failover.onLostBlockingReply",
    "locks.holdMilliseconds": "locks.maxWaitMilliseconds",
    "repairs.ttlPrefixes": "rewrites.ttlPrefixes",
    "repairs.ttlSeconds": "rewrites.ttlSeconds",
    "repairs.tombstonePrefixes": "rewrites.tombstonePrefixes",
    "repairs.tombstoneSeconds": "rewrites.tombstoneSeconds",
    "commands.open": "commands.allow",
  ]

  /// Released keys that take two keywords, and whose alias takes a boolean.
  private static let booleanWords = ["failover.hasten": (on: "refused", off: "never")]
}

extension Key {
  fileprivate func renamed(to path: String) -> Key {
    var alias = self
    alias.path = path
    return alias
  }

  fileprivate func asBoolean(on: String, off: String) -> Key {
    let flag = Format<Bool>.flag
    var alias = self
    alias.type = flag.type
    alias.allowed = flag.allowed
    alias.text = { [text] in flag.text(text($0) == on) }
    alias.assign = { [assign] texts, settings in
      guard case .value(let isOn) = flag.parse(texts) else { return 0 }
      return assign([isOn ? on : off], &settings)
    }
    return alias
  }
}
