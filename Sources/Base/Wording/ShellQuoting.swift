// SPDX-License-Identifier: Apache-2.0

/// A string as one word of a shell command, quoted if necessary.
package func shellQuoted(_ text: String) -> String {
  let isPlain = text.unicodeScalars.allSatisfy {
    "a"..."z" ~= $0 || "A"..."Z" ~= $0 || "0"..."9" ~= $0 || "_-./:".unicodeScalars.contains($0)
  }
  return isPlain && !text.isEmpty ? text : "'" + escape(text, ["'": #"'\''"#]) + "'"
}
