// SPDX-License-Identifier: Apache-2.0
import Foundation

/// Access to the repository's files, for tests that compare them with the code.
package enum Project {
  /// Returns the absolute path of a repository file, such as `config/holdfastd.yaml`.
  package static func path(_ file: String) -> String {
    let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
    return "/\(root)/\(file)"
  }

  /// Returns whether the file or directory exists.
  package static func exists(_ file: String) -> Bool {
    FileManager.default.fileExists(atPath: path(file))
  }

  /// Returns all Markdown files, except those in build directories and `.git`.
  package static func pages() throws -> [String] {
    let files = FileManager.default.enumerator(atPath: path(""))
    var pages: [String] = []
    while let file = files?.nextObject() as? String {
      // Match at any depth, because the benchmarks have their own build directory.
      let name = file.split(separator: "/").last ?? ""
      if name.hasPrefix(".build") || name == ".git" { files?.skipDescendants() }
      if file.hasSuffix(".md") { pages.append(file) }
    }
    return pages.sorted()
  }

  /// Returns the contents of a repository file.
  package static func text(_ file: String) throws -> String {
    try String(contentsOfFile: path(file), encoding: .utf8)
  }
}
