// SPDX-License-Identifier: Apache-2.0
import RESP

/// An entry of `sessions:active`, which counts live sessions.
package struct Activation: Sendable, Equatable {
  /// Maximum entries per call, because other clients wait during each call.
  package static let perCallMax = Fragment.pageEntries

  let stored: [UInt8]
  /// Both times use Redis' clock.
  let nowMilliseconds: Int64
  let expiryMilliseconds: Int64
}

extension SessionOperation {
  /// Adds 1 to ``Activation/perCallMax`` sessions to `sessions:active`. No client waits for the
  /// reply.
  package static func activating(
    _ activations: [Activation], _ context: SessionContext
  ) -> SessionOperation {
    SessionOperation(
      .of(.create), SimpleQuery(context, [context.activating(activations)]) { _ in .value(.null) })
  }
}

extension SessionContext {
  /// Adds a session to `sessions:active`. Both times use Redis' clock, in milliseconds.
  func activating(_ stored: [UInt8], at now: Int64, until expiry: Int64) -> RedisCall {
    activating([Activation(stored: stored, nowMilliseconds: now, expiryMilliseconds: expiry)])
  }

  /// Updates the entry of a session whose expiry has slid.
  func prolonging(_ stored: [UInt8], at now: Int64, until expiry: Int64) -> RedisCall {
    let arguments = [bytes(now), bytes(expiry), stored]
    return RedisCall(StatisticsScript.prolong, [keys.active], arguments, .background).optional
  }

  fileprivate func activating(_ activations: [Activation]) -> RedisCall {
    let latestFirst = activations.sorted { $0.expiryMilliseconds > $1.expiryMilliseconds }
    let entries = latestFirst.flatMap { [bytes($0.expiryMilliseconds), $0.stored] }
    let now = bytes(activations.first?.nowMilliseconds ?? 0)
    return RedisCall(StatisticsScript.activate, [keys.active], [now] + entries, .background)
      .optional
  }

  func deactivating(_ stored: [[UInt8]]) -> [RedisCall] {
    stored.isEmpty ? [] : [.command("ZREM", [keys.active] + stored, .background).optional]
  }
}
