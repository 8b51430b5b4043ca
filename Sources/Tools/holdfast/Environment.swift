// SPDX-License-Identifier: Apache-2.0
import Glibc

/// This process's environment variables.
var processEnvironment: [String: String] {
  var variables: [String: String] = [:]
  var entry = environ
  while let text = entry.pointee.map({ String(cString: $0) }) {
    let name = text.prefix { $0 != "=" }
    variables[String(name)] = String(text[name.endIndex...].dropFirst())
    entry += 1
  }
  return variables
}
