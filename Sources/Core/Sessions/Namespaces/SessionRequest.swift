// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session command, and the namespace that an enclosing `SESSION.IN` has selected for it.
///
/// Like its arguments, it must not outlive the request's bytes.
package struct SessionRequest {
  private static var wrapperName: StaticString { "SESSION.IN" }
  package static let wrapperUsage =
    "SESSION.IN namespace[@time[,label...]] SESSION.COMMAND [argument ...]"
  package static let invalidSelector =
    "ERR SESSION.IN: the namespace must be \(Namespace.nameRule), optionally followed by @ and a "
    + "Unix time in seconds, and then by the app's labels, each after a comma"
  static let wrapperHelp =
    "\(wrapperUsage)\n    Runs a session command in an app's own namespace. With a Unix time in "
    + "seconds, the namespace applies from then on, and for 30 days adopts the unnamed sessions "
    + "that were created before. With labels, it leaves out those that have another label.\n"

  /// The command without the wrapper.
  package let arguments: RequestArguments
  private var selector: NamespaceSelector?
  private var unixSeconds: Int64 = 0

  /// Returns nil if the selector is invalid.
  ///
  /// - Parameter unixSeconds: The time. The default suits a command from ``resolvedArguments``.
  @inline(__always)
  package init?(_ request: RequestArguments, unixSeconds: @autoclosure () -> Int64 = .max) {
    guard let (text, command) = Self.unwrap(request) else {
      arguments = request
      return
    }
    guard let selector = NamespaceSelector(text) else { return nil }
    arguments = command
    self.selector = selector
    self.unixSeconds = unixSeconds()
  }

  var isWrapped: Bool { selector != nil }
  package var namespace: Namespace { selector?.current(atUnixSeconds: unixSeconds) ?? .unnamed }

  var adoption: AdoptionRule? { selector?.adoption(atUnixSeconds: unixSeconds) }

  var isSwitchImminent: Bool { selector?.isSwitchImminent(atUnixSeconds: unixSeconds) ?? false }

  /// The same request as it will run after the switch. Nil if no switch lies ahead.
  var afterSwitch: SessionRequest? {
    guard let time = selector?.switchSeconds, unixSeconds < time else { return nil }
    var request = self
    request.unixSeconds = time
    return request
  }

  /// The same user on the other side of the switch.
  struct Counterpart {
    let stored: [UInt8]
    /// Which of this user's sessions and keys are the app's own. Nil for a named user.
    let adoption: AdoptionRule?
  }

  /// Returns nil unless the user's sessions can be on both sides of the switch.
  func counterpart(ofUser stored: [UInt8]) -> Counterpart? {
    let other: Namespace? =
      adoption != nil ? .unnamed : isSwitchImminent ? selector?.namespace : nil
    return other.map {
      Counterpart(
        stored: $0.stored(user: namespace.user(stored: stored)), adoption: adoption)
    }
  }

  package static func isWrapper(_ name: UnsafeRawBufferPointer) -> Bool {
    wrapperName.withUTF8Buffer { name.isKeyword(UnsafeRawBufferPointer($0)) }
  }

  /// Returns nil unless the request is `SESSION.IN` with a selector and a command.
  package static func unwrap(_ request: RequestArguments)
    -> (selector: UnsafeRawBufferPointer, command: RequestArguments)?
  {
    request.count > 2 && isWrapper(request[0]) ? (request[1], request.dropFirst(2)) : nil
  }

  package static func wrap(_ command: [[UInt8]], in namespace: Namespace) -> [[UInt8]] {
    namespace.isNamed ? [bytes(wrapperName.description), namespace.name] + command : command
  }

  /// A copy of the request whose namespace no longer depends on the time.
  package var resolvedArguments: [[UInt8]] { Self.wrap(arguments.copied, in: namespace) }

  /// A stored user ID with the whole selector in place of the name, for a command that runs later.
  package func qualified(user: [UInt8]) -> [UInt8] {
    guard let selector else { return Namespace.unnamed.stored(user: user) }
    // A colon in a label would end the namespace's name, so it is stored as a space, which no
    // selector contains.
    return Namespace.join(Self.replacing(":", with: " ", in: selector.text), user: user)
  }

  private static func replacing(_ old: Unicode.Scalar, with new: Unicode.Scalar, in text: [UInt8])
    -> [UInt8]
  {
    text.map { $0 == UInt8(ascii: old) ? UInt8(ascii: new) : $0 }
  }

  /// Rebuilds a request whose first argument is a user, from the result of ``qualified(user:)``.
  package static func rebuild(
    _ kind: SessionCommand.Kind, qualifiedUser: [UInt8], _ rest: [[UInt8]]
  ) -> [[UInt8]] {
    let (selector, user) = Namespace.split(user: qualifiedUser)
    var words = wrap([bytes(SessionCommand.of(kind).name), user] + rest, in: selector)
    if selector.isNamed { words[1] = replacing(" ", with: ":", in: words[1]) }
    return words
  }
}
