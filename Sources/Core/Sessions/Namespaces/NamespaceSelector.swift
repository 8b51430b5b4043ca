// SPDX-License-Identifier: Apache-2.0

/// How a client names its namespace: `name`, or `name@time[,label...]` if the app has unnamed
/// sessions.
///
/// The app switches at that Unix time, so that all of its hosts switch together, however long the
/// rollout of the setting takes.
package struct NamespaceSelector: Sendable, Equatable {
  package let namespace: Namespace
  let switchSeconds: Int64?
  /// See ``AdoptionRule/labels``.
  private let labels: [UInt8]

  /// Adoption must end before the markers expire that keep it from undoing a logout.
  private static let adoptionSeconds = SessionKeys.markerMilliseconds / 1000
  private static let overlapSeconds: Int64 = 300
  private static let labelsBytesMax = 4096

  package init?(_ text: some Collection<UInt8>) {
    let name = text.prefix { $0 != UInt8(ascii: "@") }
    guard let namespace = Namespace(name) else { return nil }
    self.namespace = namespace
    guard name.count < text.count else {
      switchSeconds = nil
      labels = []
      return
    }
    // More digits would be a time in milliseconds, which never arrives.
    let digits = text.dropFirst(name.count + 1).prefix { $0 != UInt8(ascii: ",") }
    guard (1...10).contains(digits.count), digits.allSatisfy({ (0x30...0x39).contains($0) })
    else { return nil }
    switchSeconds = digits.reduce(0) { 10 * $0 + Int64($1 - 0x30) }
    let rest = text[digits.endIndex...]
    guard rest.count <= Self.labelsBytesMax, rest.allSatisfy({ (0x21...0x7E).contains($0) })
    else { return nil }
    labels = Array(rest)
    guard labels.last != UInt8(ascii: ",") else { return nil }
  }

  var text: [UInt8] { namespace.name + (switchSeconds.map { bytes("@\($0)") } ?? []) + labels }

  /// The namespace in which commands run.
  package func current(atUnixSeconds now: Int64) -> Namespace {
    now < switchSeconds ?? .min ? .unnamed : namespace
  }

  /// The namespaces that commands can reach, now or later.
  package func reachable(atUnixSeconds now: Int64) -> [Namespace] {
    guard let switchSeconds, now < switchSeconds + Self.adoptionSeconds else { return [namespace] }
    return [namespace, .unnamed]
  }

  /// Whether the switch is so near that a command can overlap with it, or that another host's clock
  /// has passed it.
  func isSwitchImminent(atUnixSeconds now: Int64) -> Bool {
    switchSeconds.map { ($0 - Self.overlapSeconds..<$0).contains(now) } ?? false
  }

  /// Returns nil before the switch, and once adoption has ended.
  func adoption(atUnixSeconds now: Int64) -> AdoptionRule? {
    guard let switchSeconds, (switchSeconds..<switchSeconds + Self.adoptionSeconds).contains(now)
    else { return nil }
    return AdoptionRule(
      namespace: namespace, cutoffMilliseconds: switchSeconds * 1000, labels: labels)
  }
}
