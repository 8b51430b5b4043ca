// SPDX-License-Identifier: Apache-2.0
import RESP

/// Returns the master that holds a key.
package typealias KeyOwner = @Sendable (_ key: String) throws -> Node

/// Reads keys from their masters, bypassing the daemon. It blocks, and is not thread-safe.
package final class DirectReader {
  private let owner: KeyOwner
  private var clients: [Int: BlockingClient] = [:]

  package init(owner: @escaping KeyOwner) { self.owner = owner }

  package func command(_ arguments: [String], key: String) throws -> RESPValue {
    let node = try owner(key)
    let client = try clients[node.port] ?? node.connectBlocking()
    clients[node.port] = client
    return try client.command(arguments)
  }
}
