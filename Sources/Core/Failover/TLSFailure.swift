// SPDX-License-Identifier: Apache-2.0

/// Turns the TLS library's handshake errors into messages for operators.
package enum TLSFailure {
  /// Extracts OpenSSL's reasons, without codes, source locations and type names.
  package static func text(_ description: String) -> String {
    var reasons: [String] = []
    for part in description.split(separator: ":") {
      let word = part.prefix { $0 == "_" || $0.isUppercase || $0.isNumber }
      let isReason = word.count > 6 && word.contains("_") && !word.hasPrefix("OPENSSL")
      if isReason {
        reasons.append(word.lowercased().map { $0 == "_" ? " " : String($0) }.joined())
      }
    }
    if reasons.isEmpty, description.contains("failedToValidateHostname") {
      reasons = ["the certificate does not match the host name"]
    }
    return reasons.isEmpty ? "the handshake failed" : reasons.joined(separator: ", ")
  }
}
