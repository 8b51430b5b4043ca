// SPDX-License-Identifier: Apache-2.0

extension Settings {
  /// The defaults of release 1.3 that have changed since. Its `holdfast init` recorded an opt-out
  /// by writing nothing, so an upgrade must point them out.
  private static let formerDefaults: KeyValuePairs<String, String> = [
    "failover.onLostSubscription": "restore", "failover.fastFailover": "false",
    "failover.sessionLeaseMilliseconds": "0", "failover.repointReplicas": "false",
    "replay": "standard", "durability.mode": "async", "durability.replicas": "all",
    "durability.minReplicas": "1", "durability.timeoutMilliseconds": "1000",
    "durability.exactlyOnce": "false", "sessions.dataBytes": "512KiB",
  ]

  /// The keys that no source sets, and that had another value in release 1.3.
  package var changedDefaults: [(key: String, old: String, new: String)] {
    var former = Array(Self.formerDefaults)
    if sources["pool.leasedPerWorker"] != nil { former.append(("pool.blockingPerWorker", "0")) }
    return former.compactMap { path, old in
      guard let key = KeyTable.byPath[path], sources[key.path] == nil, let new = key.text(self),
        new != old
      else { return nil }
      return (path, old, new)
    }
  }
}
