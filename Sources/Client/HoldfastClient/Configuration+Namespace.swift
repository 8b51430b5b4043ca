// SPDX-License-Identifier: Apache-2.0

extension HoldfastClient.Configuration {
  /// The name that selects the sessions of clients without a namespace.
  private static let unnamed = "-"

  /// The argument of `SESSION.IN`, or `nil` for the unnamed namespace.
  var namespaceSelector: String? {
    guard let namespace, !namespace.isEmpty, namespace != Self.unnamed else { return nil }
    return namespace
  }

  /// Checks the namespace of a web app, which would otherwise accept other apps' logins.
  func validateNamespace() throws {
    guard let namespace, !namespace.isEmpty else { throw WebSessionError.missingNamespace }
    let name = namespace == Self.unnamed ? "" : namespace
    let isValid = name.unicodeScalars.enumerated().allSatisfy { index, scalar in
      let letter = Character(scalar)
      return index < 64 && letter.isASCII
        && (letter.isLetter || letter.isNumber || index > 0 && "._-".contains(letter))
    }
    guard isValid else { throw WebSessionError.invalidNamespace }
  }

  /// Puts a session command into the namespace, and leaves any other command unchanged.
  func inNamespace(_ words: [[UInt8]]) -> [[UInt8]] {
    guard let selector = namespaceSelector, let first = words.first else { return words }
    let name = String(decoding: first, as: UTF8.self).uppercased()
    guard name.hasPrefix("SESSION."), name != "SESSION.IN" else { return words }
    return [Array("SESSION.IN".utf8), Array(selector.utf8)] + words
  }
}

extension SessionStore {
  /// Checks that a client of the daemon has a valid namespace. Other stores serve only one app.
  package func validateNamespace() throws {
    try (self as? HoldfastClient)?.configuration.validateNamespace()
  }
}
