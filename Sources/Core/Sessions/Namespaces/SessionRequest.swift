// SPDX-License-Identifier: Apache-2.0
import RESP

/// A session command, and the namespace that an enclosing `SESSION.IN` has selected for it.
///
/// Like its arguments, it must not outlive the request's bytes.
package struct SessionRequest {
  private static var wrapperName: StaticString { "SESSION.IN" }
  /// Precedes the time in the `name@time` of the removed driver setting `namespace_since`.
  private static var timeMark: UInt8 { UInt8(ascii: "@") }
  package static let wrapperUsage = "SESSION.IN namespace SESSION.COMMAND [argument ...]"
  static let wrapperHelp =
    "\(wrapperUsage)\n    Runs a session command in an app's own namespace.\n"

  /// The command without the wrapper.
  package let arguments: RequestArguments
  package let namespace: Namespace

  /// Returns nil if the namespace is invalid. ``refusal(of:)`` then gives the error.
  @inline(__always)
  package init?(_ request: RequestArguments) {
    guard let (name, command) = Self.unwrap(request) else {
      (arguments, namespace) = (request, .unnamed)
      return
    }
    guard let named = Namespace(name) else { return nil }
    (arguments, namespace) = (command, named)
  }

  /// The error for a request whose namespace is invalid.
  package static func refusal(of request: RequestArguments) -> String {
    guard unwrap(request)?.name.contains(timeMark) == true else {
      return "ERR SESSION.IN: the namespace must be \(Namespace.nameRule)"
    }
    return "ERR SESSION.IN: namespace@time is no longer supported; finish the switch to the name "
      + "on Holdfast 1.3, then keep the name and remove the driver's namespace_since, and any "
      + "migration from another store"
  }

  package static func isWrapper(_ name: UnsafeRawBufferPointer) -> Bool {
    wrapperName.withUTF8Buffer { name.isKeyword(UnsafeRawBufferPointer($0)) }
  }

  /// Returns nil unless the request is `SESSION.IN` with a name and a command.
  package static func unwrap(_ request: RequestArguments)
    -> (name: UnsafeRawBufferPointer, command: RequestArguments)?
  {
    request.count > 2 && isWrapper(request[0]) ? (request[1], request.dropFirst(2)) : nil
  }

  package static func wrap(_ command: [[UInt8]], in namespace: Namespace) -> [[UInt8]] {
    namespace.isNamed ? [bytes(wrapperName.description), namespace.name] + command : command
  }

  /// A copy of the whole request.
  package var copied: [[UInt8]] { Self.wrap(arguments.copied, in: namespace) }

  /// Rebuilds a request whose first argument is a user, from that user's stored ID.
  package static func rebuild(
    _ kind: SessionCommand.Kind, storedUser: [UInt8], _ rest: [[UInt8]]
  ) -> [[UInt8]] {
    let (saved, user) = Namespace.split(user: storedUser)
    // In a state file of 1.3, the name may be followed by a time and labels.
    let namespace = Namespace(saved.name.prefix { $0 != timeMark }) ?? .unnamed
    return wrap([bytes(SessionCommand.of(kind).name), user] + rest, in: namespace)
  }
}
