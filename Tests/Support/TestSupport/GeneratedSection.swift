// SPDX-License-Identifier: Apache-2.0
import Foundation

/// A part of a manual page that is generated from a table in the code. It lies between the lines
/// `<!-- begin NAME -->` and `<!-- end NAME -->`.
package struct GeneratedSection {
  private struct MissingMarker: Error { let page: String }

  private let page: String
  private let name: String

  /// - Parameter page: The page's path within `Sources/Documentation`.
  package init(_ name: String, of page: String) {
    self.page = "Sources/Documentation/" + page
    self.name = name
  }

  /// Returns whether the section is `text`. With `HOLDFAST_UPDATE_DOCS=1`, rewrites it instead.
  package func matches(_ text: String) throws -> Bool {
    var content = try Project.text(page)
    guard let begin = content.firstRange(of: "<!-- begin \(name) -->\n"),
      let end = content[begin.upperBound...].firstRange(of: "<!-- end \(name) -->")
    else { throw MissingMarker(page: page) }
    let section = begin.upperBound..<end.lowerBound
    let expected = "\n" + text.trimmingCharacters(in: .newlines) + "\n\n"
    if content[section] == expected { return true }
    guard ProcessInfo.processInfo.environment["HOLDFAST_UPDATE_DOCS"] == "1" else {
      print("\(page) is out of date. Run this test with HOLDFAST_UPDATE_DOCS=1 to regenerate it.")
      return false
    }
    content.replaceSubrange(section, with: expected)
    try content.write(toFile: Project.path(page), atomically: true, encoding: .utf8)
    return true
  }
}
