// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Settings

/// What pages say, compared with what is there.
@Suite struct PagesTests {
  /// A page without its blocks of code.
  private static func prose(_ page: String) throws -> String {
    var isCode = false
    return try Project.text(page).split(separator: "\n", omittingEmptySubsequences: false)
      .filter { line in
        if line.drop(while: { $0 == " " }).hasPrefix("```") {
          isCode.toggle()
          return false
        }
        return !isCode
      }.joined(separator: "\n")
  }

  /// The places of a page that a link can name, as GitHub makes them of its headings.
  private static func anchors(_ page: String) throws -> Set<String> {
    Set(
      try prose(page).split(separator: "\n").filter { $0.hasPrefix("#") }.map { heading in
        let words = heading.drop { $0 == "#" }.dropFirst().lowercased()
        return words.replacing(/\[([^\]]*)\]\([^)]*\)/) { $0.1 }
          .filter { $0.isLetter || $0.isNumber || "-_ ".contains($0) }
          .replacing(" ", with: "-")
      })
  }

  /// Where a relative link leads, from the project's folder.
  private static func target(_ link: Substring, on page: String) -> String {
    var parts = page.split(separator: "/").dropLast().map(String.init)
    for part in link.split(separator: "/") where part != "." {
      if part == ".." { _ = parts.popLast() } else { parts.append(String(part)) }
    }
    return parts.joined(separator: "/")
  }

  @Test func everyLinkLeadsSomewhere() throws {
    let pages = try Project.pages()
    #expect(pages.count > 30)
    for page in pages {
      for match in try Self.prose(page).matches(of: /\]\(([^)\s]+)\)/) {
        let link = match.1
        if link.contains("://") || link.hasPrefix("mailto:") { continue }
        let parts = link.split(separator: "#", maxSplits: 1, omittingEmptySubsequences: false)
        let target = parts[0].isEmpty ? page : Self.target(parts[0], on: page)
        #expect(Project.exists(target), "\(page): \(link)")
        if parts.count == 2, target.hasSuffix(".md") {
          #expect(try Self.anchors(target).contains(String(parts[1])), "\(page): \(link)")
        }
      }
    }
  }

  /// A key that was renamed would live on in a guide.
  @Test func everyKeyInTheGuideExists() throws {
    let known = Set(KeyTable.byPath.keys).union(KeyTable.sections)
    var found = 0
    for page in try Project.pages()
    where page == "README.md" || page.hasPrefix("Sources/Documentation/") {
      // These pages use dotted names from other libraries, such as `redis.asyncio`.
      if page.contains("/frameworks/") { continue }
      for match in try Self.prose(page).matches(of: /`([a-z]+(?:\.[a-zA-Z]+)+)(?:: [^`]*)?`/) {
        let path = String(match.1)
        let section = String(path.prefix { $0 != "." })
        guard KeyTable.sections.contains(section), !path.hasPrefix("redis.conf") else { continue }
        found += 1
        #expect(known.contains(path), "\(page): \(path)")
      }
    }
    #expect(found > 50)
  }
}
