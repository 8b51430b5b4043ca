// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Settings

/// A renamed setting works under both names.
struct RenamedKeyTests {
  struct Name: Sendable {
    let path: String
    let value: String

    var yaml: String {
      let parts = path.split(separator: ".")
      return "\(parts[0]): {\(parts[1]): \(value)}\n"
    }
    var environment: [String: String] { [KeyTable.variable(of: path): value] }
    var flags: [(key: String, value: String)] { [(path, value)] }
  }

  /// Both names of each renamed setting, with a value that is not the default.
  private static let pairs: [(old: Name, new: Name)] =
    [
      ("pool.shards", "pool.workers", "3"), ("pool.linksPerShard", "pool.linksPerWorker", "3"),
      ("pool.sparesPerShard", "pool.sparesPerWorker", "3"),
      ("pool.leasedPerShard", "pool.leasedPerWorker", "9"),
      ("failover.hopeless", "failover.whenImpossible", "wait"),
      ("failover.lostPops", "failover.onLostBlockingReply", "uncertain"),
      ("locks.holdMilliseconds", "locks.maxWaitMilliseconds", "3"),
      ("repairs.ttlPrefixes", "rewrites.ttlPrefixes", "[a]"),
      ("repairs.ttlSeconds", "rewrites.ttlSeconds", "3"),
      ("repairs.tombstonePrefixes", "rewrites.tombstonePrefixes", "[a]"),
      ("repairs.tombstoneSeconds", "rewrites.tombstoneSeconds", "3"),
      ("commands.open", "commands.allow", "[FLUSHDB, CONFIG|SET]"),
    ].map { (row: (String, String, String)) in
      (Name(path: row.0, value: row.2), Name(path: row.1, value: row.2))
    } + [
      (
        Name(path: "failover.hasten", value: "never"),
        Name(path: "failover.fastFailover", value: "false")
      )
    ]

  private func withDefault(_ name: Name) throws -> Name {
    Name(path: name.path, value: try #require(KeyTable.byPath[name.path]?.text(Settings())))
  }

  @Test func everyAliasIsCovered() {
    #expect(Set(Self.pairs.map(\.new.path)) == Set(KeyTable.aliases.map(\.path)))
  }

  @Test(arguments: pairs) func bothNamesWorkInEverySource(old: Name, new: Name) throws {
    let expected = try load(minimum + old.yaml)
    #expect(try expected != load(minimum))
    for name in [old, new] {
      for settings in [
        try load(minimum + name.yaml), try load(minimum + "advanced:\n  " + name.yaml),
        try load(minimum, environment: name.environment), try load(minimum, flags: name.flags),
      ] {
        #expect(settings == expected && settings.inputWarnings.isEmpty, "\(name)")
      }
    }
  }

  @Test(arguments: pairs) func aLaterSourceWinsUnderEitherName(old: Name, new: Name) throws {
    for (first, later) in [(old, try withDefault(new)), (new, try withDefault(old))] {
      for settings in [
        try load(minimum + first.yaml, environment: later.environment),
        try load(minimum + first.yaml, flags: later.flags),
        try load(minimum, environment: first.environment, flags: later.flags),
      ] {
        #expect(try settings == load(minimum + later.yaml), "\(first)")
        let lines = settings.linesOfAllNames.filter { [old.path, new.path].contains($0.key) }
        #expect(lines.count == 2 && Set(lines.map(\.source)).count == 1, "\(lines)")
      }
    }
  }

  @Test(arguments: pairs) func oneSourceMustAgreeWithItself(old: Name, new: Name) throws {
    func errors(_ first: Name, _ second: Name) throws -> [[String]] {
      [
        try problems(minimum + first.yaml + "advanced:\n  " + second.yaml),
        try problems(minimum, environment: first.environment.merging(second.environment) { $1 }),
        try problems(minimum, flags: first.flags + second.flags),
      ]
    }
    #expect(try errors(old, new) == [[], [], []])
    for found in try errors(withDefault(old), new) + errors(withDefault(new), old) {
      #expect(found.count == 1, "\(found)")
      let fragments = [old.path, new.path, "conflicts with"]
      #expect(fragments.allSatisfy { found.joined().contains($0) }, "\(found)")
    }
  }

  @Test(arguments: pairs) func programsStillFindTheOlderName(old: Name, new: Name) throws {
    let path = try TestDirectory().write("f.yaml", minimum + new.yaml)
    let settings = try Settings.load(file: path, environment: [:], flags: [])
    #expect(settings.lines.first { $0.key == old.path }?.value == old.value)
    let change = try load(minimum).difference(to: settings)
    // An explicit limit covers all dedicated connections, which disables the separate budget.
    let implied = old.path == "pool.leasedPerShard" ? ["pool.blockingPerWorker"] : []
    #expect(change.live + change.restart == [old.path] + implied)
    let listing = try Settings.explain(file: path, environment: [:], flags: [])
    for name in [old, new] {
      #expect(listing.contains("\n\(name.path): \(name.value)  # \(path):4"))
    }
    #expect(try load(listing) == settings)
  }

  @Test(arguments: ["pool.shards", "pool.workers"])
  func aSavedListingCanBeEditedUnderOneName(name: String) throws {
    let path = try TestDirectory().write("f.yaml", minimum)
    let listing = try Settings.explain(file: path, environment: [:], flags: [])
    let settings = try load(listing.replacing("\n\(name): 1 ", with: "\n\(name): 3 "))
    #expect(settings.lines.first { $0.key == "pool.shards" }?.value == "3")
  }

  @Test func anErrorUsesTheNameThatWasWritten() throws {
    #expect(
      try problems(minimum + "failover: {fastFailover: refused}\npool: {sparesPerWorker: 65}") == [
        #"f.yaml:4: failover.fastFailover: invalid value "refused"; expected true or false"#,
        "f.yaml:5: pool.sparesPerWorker: pool.sparesPerWorker (65) must not exceed "
          + "pool.leasedPerWorker (64)",
      ])
    #expect(
      try problems(minimum + "pool:\n  workers: 2\n  shards: 3\n") == [
        "f.yaml:6: pool.shards: conflicts with pool.workers (f.yaml:5), another name for the same "
          + "setting; remove one of them"
      ])
  }
}

extension Settings {
  /// Every key under its released name, always in the same order.
  var lines: [SettingLine] { KeyTable.all.map(line) }
}
