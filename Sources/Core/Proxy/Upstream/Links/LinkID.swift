// SPDX-License-Identifier: Apache-2.0
import RESP

/// Names one connection to Redis, or the attempt to make it.
package struct LinkID: Hashable, Sendable {
  /// Index of the link.
  package let slot: Int
  /// Number of the connection: no two connections have the same.
  package let connection: UInt32

  /// An id; only tests make their own.
  package init(slot: Int, connection: UInt32) {
    self.slot = slot
    self.connection = connection
  }
}

/// The database and protocol version of a group of shared links.
struct LinkGroupKey: Hashable {
  let database: Int
  let version: RESPVersion
  /// Whether the group carries only session calls that may exceed Redis' request limits.
  var isForLargeCalls = false
  /// Whether the group is a write link, which carries replicated writes with their ``Barrier``.
  var isForWrites = false

  var forWrites: Self { Self(database: database, version: version, isForWrites: true) }
}
