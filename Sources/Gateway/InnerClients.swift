// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Proxy
import RESP

/// Clients without a connection, by which the daemon itself asks a worker. Each asks once.
struct InnerClients {
  /// What became of a reply.
  enum Received {
    /// The reply is for a client with a connection.
    case notOne
    /// The reply is not complete yet.
    case more
    /// The reply is complete, and its client is no longer needed.
    case answered(RESPValue, EventLoopPromise<RESPValue>)
  }

  private struct Asked {
    let promise: EventLoopPromise<RESPValue>
    var received: [UInt8] = []
  }

  private var asked: [ClientID: Asked] = [:]

  /// Adds a client for one question. Returns the bytes that the client sends.
  mutating func begin(
    _ id: ClientID, _ words: [String], _ promise: EventLoopPromise<RESPValue>
  ) -> [UInt8] {
    asked[id] = Asked(promise: promise)
    var request: [UInt8] = []
    request.writeCommand(["HELLO", "3"])
    request.writeCommand(words)
    return request
  }

  /// Takes bytes from the worker. The first reply is that of `HELLO`, the second is the answer.
  mutating func receive(_ id: ClientID, _ bytes: [UInt8]) -> Received {
    guard !asked.isEmpty, var one = asked[id] else { return .notOne }
    one.received += bytes
    asked[id] = one
    let limits = ScanLimits()
    let reply = one.received.withUnsafeBytes { bytes -> RESPValue? in
      guard let hello = try? RESPValue.parse(bytes, from: 0, limits: limits) else { return nil }
      return try? RESPValue.parse(bytes, from: hello.byteCount, limits: limits)?.value
    }
    guard let reply else { return .more }
    asked[id] = nil
    return .answered(reply, one.promise)
  }

  /// Removes a client that the worker closes. Returns the promise of its answer, if that is still
  /// due.
  mutating func end(_ id: ClientID) -> EventLoopPromise<RESPValue>? {
    asked.removeValue(forKey: id)?.promise
  }

  /// Clients whose answer is still due.
  var ids: [ClientID] { Array(asked.keys) }
}
