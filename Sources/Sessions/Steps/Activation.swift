// SPDX-License-Identifier: Apache-2.0
import RESP

/// An entry of `sessions:active`, by which living sessions are counted.
public struct Activation: Sendable, Equatable {
  /// One call takes so many, as others' commands wait behind it.
  public static let perCallMax = Fragment.pageEntries

  let stored: [UInt8]
  /// Both by Redis' clock.
  let nowMilliseconds: Int64
  let expiryMilliseconds: Int64
}

extension SessionOperation {
  /// Counts sessions among the living ones: one to ``Activation/perCallMax``. No client waits for
  /// its answer.
  public static func activating(
    _ activations: [Activation], _ context: SessionContext
  ) -> SessionOperation {
    SessionOperation(
      .of(.create), Question(context, [context.activating(activations)]) { _ in .value(.null) })
  }
}

extension SessionContext {
  /// Counts a session among the living ones. Both times are of Redis' clock, in milliseconds.
  func activating(_ stored: [UInt8], at now: Int64, until expiry: Int64) -> RedisCall {
    activating([Activation(stored: stored, nowMilliseconds: now, expiryMilliseconds: expiry)])
  }

  /// Updates the entry of a session whose expiry has slid.
  func prolonging(_ stored: [UInt8], at now: Int64, until expiry: Int64) -> RedisCall {
    let arguments = [bytes(now), bytes(expiry), stored]
    return RedisCall(StatisticsScript.prolong, [keys.active], arguments, .aside).optional
  }

  fileprivate func activating(_ activations: [Activation]) -> RedisCall {
    let latestFirst = activations.sorted { $0.expiryMilliseconds > $1.expiryMilliseconds }
    let entries = latestFirst.flatMap { [bytes($0.expiryMilliseconds), $0.stored] }
    let now = bytes(activations.first?.nowMilliseconds ?? 0)
    return RedisCall(StatisticsScript.activate, [keys.active], [now] + entries, .aside).optional
  }

  /// Counts sessions no longer.
  func deactivating(_ stored: [[UInt8]]) -> [RedisCall] {
    stored.isEmpty ? [] : [.command("ZREM", [keys.active] + stored, .aside).optional]
  }
}
