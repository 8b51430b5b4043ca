// SPDX-License-Identifier: Apache-2.0
import Foundation

/// The project's own files, where tests compare them with the code.
package enum Project {
  /// Where one of them is, as `config/holdfastd.yaml`.
  package static func path(_ file: String) -> String {
    let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
    return "/\(root)/\(file)"
  }

  /// Whether there is such a file or folder.
  package static func exists(_ file: String) -> Bool {
    FileManager.default.fileExists(atPath: path(file))
  }

  /// All of its pages, but for what a build or Git keeps.
  package static func pages() throws -> [String] {
    let files = FileManager.default.enumerator(atPath: path(""))
    var pages: [String] = []
    while let file = files?.nextObject() as? String {
      // Benchmarks keep a build of their own.
      let name = file.split(separator: "/").last ?? ""
      if name.hasPrefix(".build") || name == ".git" { files?.skipDescendants() }
      if file.hasSuffix(".md") { pages.append(file) }
    }
    return pages.sorted()
  }

  /// What stands in it.
  package static func text(_ file: String) throws -> String {
    try String(contentsOfFile: path(file), encoding: .utf8)
  }
}
