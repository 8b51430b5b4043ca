// SPDX-License-Identifier: Apache-2.0
import Failover

extension Settings {
  /// Redis Cluster or Valkey Cluster.
  package struct Cluster: Sendable, Equatable {
    /// What happens to a database other than 0, which a cluster does not have.
    package enum Databases: String, Sendable, CaseIterable {
      /// Selecting it is an error.
      case reject
      /// It is another name for database 0.
      case fold
    }

    /// Nodes to contact first; others are discovered. Empty unless a cluster is used.
    package var addresses: [NodeAddress] = []
    package var databases = Databases.reject
    package var splitsTransactions = false
    package var renamesAcrossSlots = false

    package var isEnabled: Bool { !addresses.isEmpty }
  }
}

extension KeyTable {
  static let cluster: [Field<Settings.Cluster>] = [
    Field(
      "addresses", \.addresses, .list(of: .address(port: 6379)),
      "Nodes of a Redis Cluster or Valkey Cluster, instead of `sentinel.addresses`. List at least "
        + "three; the rest are discovered.",
      details:
        "Listed nodes are never forgotten. The user, password and TLS settings of the `redis` "
        + "section apply to all nodes."),
    Field(
      "databases", \.databases, .choice,
      "A cluster has only database 0. `reject` makes selecting another one an error; `fold` maps "
        + "them all to 0.",
      details:
        "With `fold`, apps that use the same key in different databases overwrite each other, "
        + "and `FLUSHDB` is rejected."),
    Field(
      "splitTransactions", \.splitsTransactions, .flag,
      "Split a transaction without `WATCH` by hash slot, instead of returning `CROSSSLOT`.",
      details: "Each slot's commands are atomic, but the whole transaction is not."),
    Field(
      "renameAcrossSlots", \.renamesAcrossSlots, .flag,
      "Run `RENAME` and `RENAMENX` between hash slots as a copy and a deletion, instead of "
        + "returning `CROSSSLOT`.",
      details: "Such a rename is not atomic. The Redis user needs `+restore`."),
  ]
}
