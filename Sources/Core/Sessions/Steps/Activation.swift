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

extension Activation {
  /// Returns nil unless a script's answer ends with the times of a slide.
  init?(_ stored: [UInt8], after answer: ScriptAnswer) {
    guard let times = answer.rest.last?.elements?.compactMap(\.clampedInteger), times.count == 2
    else { return nil }
    self.init(stored: stored, nowMilliseconds: times[0], expiryMilliseconds: times[1])
  }
}

extension SessionOperation {
  /// Adds 1 to ``Activation/perCallMax`` sessions to `sessions:active`. No client waits for the
  /// reply.
  package static func activating(
    _ activations: [Activation], _ context: SessionContext
  ) -> SessionOperation {
    let calls = Namespace.group(activations, by: \.stored).map { context.activating($1, in: $0) }
    return SessionOperation(.of(.create), SimpleQuery(context, calls) { _ in .value(.null) })
  }
}

extension SessionContext {
  /// Adds a session to `sessions:active`. Both times use Redis' clock, in milliseconds.
  func activating(_ stored: [UInt8], at now: Int64, until expiry: Int64) -> RedisCall {
    let activation = Activation(stored: stored, nowMilliseconds: now, expiryMilliseconds: expiry)
    return activating([activation], in: Namespace(ofSession: stored))
  }

  fileprivate func activating(_ activations: [Activation], in namespace: Namespace) -> RedisCall {
    let latestFirst = activations.sorted { $0.expiryMilliseconds > $1.expiryMilliseconds }
    let entries = latestFirst.flatMap { [bytes($0.expiryMilliseconds), $0.stored] }
    let now = bytes(activations.first?.nowMilliseconds ?? 0)
    let names = namespace.isNamed ? [keys.active(in: namespace), keys.namespaces] : [keys.active]
    return RedisCall(StatisticsScript.activate, names, [now] + entries, .background).upkeep
  }

  func deactivating(_ stored: [[UInt8]]) -> [RedisCall] {
    Namespace.group(stored, by: \.self).map {
      RedisCall.command("ZREM", [keys.active(in: $0)] + $1, .background).upkeep
    }
  }

  func countingActive(in namespace: Namespace) -> RedisCall {
    RedisCall(StatisticsScript.active, [keys.active(in: namespace)], [], .read)
  }
}

extension Procedure {
  /// Totals omit the namespaces beyond this number.
  private static var namespacesMax: Int { 1000 }

  /// Passes the namespaces that may have live sessions, or only the unnamed one if that read fails.
  mutating func listNamespaces(then next: @escaping Then<[Namespace]>) -> SessionStep {
    let range = [keys.namespaces, bytes(-Self.namespacesMax), bytes(-1)]
    return send([.command("ZRANGE", range).optional]) { work, replies in
      let names = (replies.last?.elements ?? []).prefix(Self.namespacesMax).compactMap(\.bulk)
      return next(&work, [.unnamed] + names.compactMap { Namespace($0) })
    }
  }
}

extension Namespace {
  /// Groups values by the namespace of their stored id, in the order of first appearance.
  fileprivate static func group<Value>(_ values: [Value], by stored: (Value) -> [UInt8])
    -> [(Namespace, [Value])]
  {
    var groups: [(Namespace, [Value])] = []
    for value in values {
      let namespace = Namespace(ofSession: stored(value))
      if let index = groups.firstIndex(where: { $0.0 == namespace }) {
        groups[index].1.append(value)
      } else {
        groups.append((namespace, [value]))
      }
    }
    return groups
  }
}
