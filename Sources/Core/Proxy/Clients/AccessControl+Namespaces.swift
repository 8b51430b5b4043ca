// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// The `namespaces` of an access rule.
extension AccessControl {
  /// Returns the error if a session command, or a subscription to revocation events, reaches a
  /// namespace that the rule does not allow.
  func namespaceRefusal(
    _ client: Client, _ rule: AccessPolicy.Rule, _ command: SessionCommand?,
    _ arguments: RequestArguments
  ) -> String? {
    guard !rule.namespaces.isEmpty, command?.kind != .help else { return nil }
    let isTotal = command?.kind == .stats && arguments.matches(1, "ACTIVE") && arguments.count > 2
    if isTotal || command?.kind == .sweep {
      return noteAccessRefused(client, rule, "all namespaces")
    }
    let selectors: [[UInt8]] =
      command == nil
      ? arguments.copied.compactMap { RevocationEvents.selector(inChannel: $0) }
      : SessionRequest.unwrap(arguments).map { [Array($0.name)] } ?? []
    // An invalid name reaches nothing.
    let reached: [Namespace] =
      selectors.isEmpty ? [.unnamed] : selectors.compactMap { Namespace($0) }
    return reached.first { !rule.allows($0) }.map {
      noteAccessRefused(client, rule, $0.isNamed ? "namespace \($0.text)" : "the unnamed namespace")
    }
  }

  /// Whether a pushed message is a revocation event that the client has not asked for, or may not
  /// see.
  func withholds(_ message: UnsafeRawBufferPointer, from client: Client) -> Bool {
    let rule = client.admission.rule
    let isBound = rule?.namespaces.isEmpty == false
    guard isBound || client.pinned.subscriptions.wantsRevocations,
      let event = RESPValue(reply: message)
        .flatMap({ RevocationEvents.event(in: $0, includesPatterns: isBound) })
    else { return false }
    let selectors = client.pinned.subscriptions.namespaceSelectors
    let wanted: [Namespace] =
      selectors.isEmpty ? [.unnamed] : selectors.compactMap { Namespace($0) }
    let events = RevocationEvents(configuration.sessions)
    return !wanted.contains { rule?.allows($0) != false && events.concerns(event, $0) }
  }
}

extension AccessPolicy.Rule {
  fileprivate func allows(_ namespace: Namespace) -> Bool {
    namespaces.isEmpty || namespaces.contains(namespace.text)
  }
}
