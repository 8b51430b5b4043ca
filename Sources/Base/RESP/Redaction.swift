// SPDX-License-Identifier: Apache-2.0

/// Removes secrets from a server's error messages.
///
/// A server may quote the arguments of a command that it rejects, possibly truncated or escaped, so
/// searching the message for the password is not enough.
package enum Redaction {
  private static let knownMessages = [
    "WRONGPASS invalid username-password pair or user is disabled.",
    "NOAUTH Authentication required.", "NOPROTO unsupported protocol version",
    "DENIED Redis is running in protected mode", "DENIED Running in protected mode",
    "ERR max number of clients reached", "ERR max number of clients", "ERR invalid password",
    "ERR AUTH <password> called without any password configured for the default user.",
    "ERR Client sent AUTH, but no password is set", "ERR wrong number of arguments",
  ]
  private static let knownCodes = [
    "WRONGPASS", "NOAUTH", "NOPERM", "NOPROTO", "DENIED", "LOADING", "BUSY", "MASTERDOWN",
  ]

  /// Replaces the error reply to a command that carried a password. The result is made of fixed
  /// strings and `command` only; it never contains text chosen by the server.
  package static func loginError(_ text: String, command: String) -> String {
    if let known = knownMessages.first(where: { text.utf8.starts(with: $0.utf8) }) { return known }
    if text.utf8.starts(with: "ERR unknown command".utf8) {
      return "ERR unknown command '\(command)'"
    }
    let code = knownCodes.first { text.utf8.starts(with: "\($0) ".utf8) } ?? "ERR"
    return "\(code) \(command) was rejected (the reply is withheld: it may quote the password)"
  }

  /// Applies ``loginError(_:command:)`` to an error. Other replies are returned unchanged.
  package static func loginReply(_ reply: RESPValue, command: String) -> RESPValue {
    guard case .error(let text) = reply else { return reply }
    return .error(loginError(text, command: command))
  }

  /// Sanitizes the error reply to a `HELLO` with a password, for clients of the daemon. The
  /// daemon's own errors quote no arguments and are kept. Others are replaced, because the socket
  /// may belong to a different server.
  package static func daemonLoginError(_ text: String) -> String {
    ErrorWord(of: text) == nil ? loginError(text, command: "HELLO") : text
  }

  /// Cuts the arguments off Redis' "unknown command" error (`server.c`, `commandCheckExistence`).
  package static func withoutArguments(_ text: String) -> String {
    let bytes = Array(text.utf8)
    let mark = Array(", with args beginning with".utf8)
    guard let end = bytes.indices.first(where: { bytes[$0...].starts(with: mark) }) else {
      return text
    }
    return String(decoding: bytes[..<end], as: UTF8.self)
  }
}
