// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Proxy
import RESP

/// Internal clients, which let the daemon send commands to a worker without a socket. Each sends
/// one command.
struct InnerClients {
  /// The result of receiving output from the worker.
  enum Received {
    /// The output belongs to a regular client, not an internal one.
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

  /// Registers a client for one command and returns the encoded request.
  mutating func begin(
    _ id: ClientID, _ words: [String], _ promise: EventLoopPromise<RESPValue>
  ) -> [UInt8] {
    asked[id] = Asked(promise: promise)
    var request: [UInt8] = []
    request.writeCommand(["HELLO", "3"])
    request.writeCommand(words)
    return request
  }

  /// Consumes output from the worker. The first reply is for `HELLO` and the second for the
  /// command.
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

  /// Removes a client that the worker is closing. Returns its promise if the reply is still
  /// pending.
  mutating func end(_ id: ClientID) -> EventLoopPromise<RESPValue>? {
    asked.removeValue(forKey: id)?.promise
  }

  /// The clients that are still waiting for a reply.
  var ids: [ClientID] { Array(asked.keys) }
}
