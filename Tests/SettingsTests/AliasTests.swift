// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Settings

struct AliasTests {
  /// The values of the keys that a file sets.
  private func values(_ yaml: String) -> [String: String] {
    var reader = Reader()
    reader.read(yaml: yaml, path: "f.yaml")
    #expect(reader.problems == [])
    return reader.sources.keys.reduce(into: [:]) {
      $0[$1] = KeyTable.byPath[$1]?.text(reader.settings)
    }
  }

  @Test(arguments: [
    (
      "sessions: {idleSeconds: &t 600}\nrewrites: {ttlSeconds: *t}",
      ["sessions.idleSeconds": "600", "rewrites.ttlSeconds": "600"]
    ),
    (
      "locks: {prefixes: &p [a, b]}\nrewrites: {ttlPrefixes: *p}",
      ["locks.prefixes": "[a, b]", "rewrites.ttlPrefixes": "[a, b]"]
    ),
    (
      "sessions: {prefix: &p a}\nlocks: {prefixes: [*p, b]}",
      ["sessions.prefix": "a", "locks.prefixes": "[a, b]"]
    ),
    (
      "sentinel:\n  tls: &tls\n    enabled: true\nredis:\n  tls: *tls",
      ["sentinel.tls.enabled": "true", "redis.tls.enabled": "true"]
    ),
    (
      "redis: {&k username: a}\nsentinel: {*k : b}",
      ["redis.username": "a", "sentinel.username": "b"]
    ),
    // The latest definition wins, even if it is nested in an earlier one.
    (
      "locks: &p {prefixes: [&p a]}\nsessions: {prefix: *p}",
      ["locks.prefixes": "[a]", "sessions.prefix": "a"]
    ),
  ])
  func anAliasHasTheValueOfItsAnchor(yaml: String, expected: [String: String]) {
    #expect(values(yaml) == expected)
  }

  @Test func anInvalidValueIsReportedAtTheAlias() throws {
    let found = try problems(minimum + "sessions: {prefix: &p many}\npool: {workers: *p}\n")
    #expect(found.count == 1 && found.allSatisfy { $0.hasPrefix("f.yaml:5: pool.workers: ") })
  }

  @Test func anAliasedSectionIsCheckedWhereItIsUsed() throws {
    let found = try problems(minimum + "pool: &a {workers: 1}\nfailover: *a\n")
    #expect(found.count == 1 && found.allSatisfy { $0.contains("unknown key failover.workers") })
  }

  @Test(arguments: ["a: &x [*x]", "a: &x {b: {c: *x}}", "&x {*x : 1}", "{a: &x 1, b: &x [*x]}"])
  func aCycleIsRejected(yaml: String) {
    let problem = "an alias refers to a value that contains it; remove the cycle"
    #expect(throws: YAMLError(problem: problem, line: 1)) { try YAMLReader.read(yaml) }
  }

  @Test func anUndefinedAliasDoesNotRevealItsName() throws {
    let text = try problems("redis:\n  username: *hunter2\n").joined()
    #expect(
      text.contains("f.yaml:2: invalid YAML: an alias has no anchor") && !text.contains("hunter"))
  }

  /// A document whose line `n + 1` holds `width` aliases of line `n`.
  private func chain(from first: String, width: Int, length: Int) -> String {
    (1...length).reduce("k0: &a0 \(first)\n") { text, level in
      let aliases = Array(repeating: "*a\(level - 1)", count: width).joined(separator: ", ")
      return text + "k\(level): &a\(level) [\(aliases)]\n"
    }
  }

  @Test func expansionIsBounded() throws {
    let problem = "aliases expand to more than 1 MiB; use fewer aliases"
    #expect(throws: YAMLError(problem: problem, line: 7)) {
      try YAMLReader.read(chain(from: "[]", width: 10, length: 12))
    }
    let long = String(repeating: "x", count: 100_000)
    #expect(try YAMLReader.read(chain(from: long, width: 10, length: 1)) != nil)
    #expect(throws: YAMLError(problem: problem, line: 2)) {
      try YAMLReader.read(chain(from: long, width: 11, length: 1))
    }
  }

  @Test func aliasesCannotExceedTheNestingLimit() {
    #expect(throws: YAMLError(problem: "an alias is nested too deeply; use fewer levels", line: 16))
    {
      try YAMLReader.read(chain(from: "x", width: 1, length: 100))
    }
  }
}
