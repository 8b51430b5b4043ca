// SPDX-License-Identifier: Apache-2.0
import RESP

// Escaping works on scalars. A `Character` can hide a delimiter: U+0600 followed by `<` is one
// grapheme cluster, and so is CR LF.

/// Replaces control characters with spaces, so that untrusted text cannot start a line or control
/// a terminal.
package func clean(_ text: String) -> String { escape(text, [:]) }

/// Like ``clean(_:)``, but keeps line feeds.
package func cleanLines(_ text: String) -> String { escape(text, ["\n": "\n"]) }

/// Applies a format's escapes, and replaces all other control characters with spaces.
package func escape(_ text: String, _ escapes: [Unicode.Scalar: String]) -> String {
  var result = String.UnicodeScalarView()
  for scalar in text.unicodeScalars {
    if let escaped = escapes[scalar] {
      result += escaped.unicodeScalars
    } else {
      result.append(scalar.isDisplayControl ? " " : scalar)
    }
  }
  return String(result)
}
