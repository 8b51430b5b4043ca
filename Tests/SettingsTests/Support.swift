// SPDX-License-Identifier: Apache-2.0

import Settings
import TestSupport
import Testing

/// What is needed at least.
let minimum = """
  sentinel:
    addresses: [10.0.0.1:26379]
    master: mymaster

  """

/// The settings of a file with that text.
func load(
  _ yaml: String, environment: [String: String] = [:],
  flags: [(key: String, value: String)] = []
) throws -> Settings {
  let folder = try TestDirectory()
  let path = try folder.write("f.yaml", yaml)
  return try Settings.load(file: path, environment: environment, flags: flags)
}

/// The errors of a file with that text, its path shortened to `f.yaml`.
func problems(
  _ yaml: String, environment: [String: String] = [:],
  flags: [(key: String, value: String)] = []
) throws -> [String] {
  let folder = try TestDirectory()
  let path = try folder.write("f.yaml", yaml)
  do {
    _ = try Settings.load(file: path, environment: environment, flags: flags)
    return []
  } catch {
    return error.problems.map { replaced(folder.path + "/", in: $0.text) }
  }
}

private func replaced(_ part: String, in text: String) -> String {
  var rest = Substring(text)
  var result = ""
  while !rest.isEmpty {
    if rest.hasPrefix(part) {
      rest = rest.dropFirst(part.count)
    } else {
      result.append(rest.removeFirst())
    }
  }
  return result
}
