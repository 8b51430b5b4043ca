// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Settings

/// Everything that `--check-config` prints can be read back.
struct ReadBackTests {
  private static let pieces = Array("aZ09:,;[]{}#&*!|>'\"%@`-?\\/ ü\u{A0}").map { String($0) }
  private static let words = """
    true false all plain hashed never crash always refused wait fail close uncertain async \
    replicated standard strict process connection safe permissive text json debug error full ca \
    none null fold 0600 0660 CONFIG|SET KEYS h:1 [::1]:6390 127.0.0.1:9736 [fe80::1%eth0]:1 sess: \
    h:1=[::1]:2
    """.split(separator: " ").map(String.init)

  private func candidate(_ random: inout SeededGenerator) -> String {
    let noise = (0..<random.number(in: 1..<6)).map { _ in random.pick(Self.pieces) }.joined()
    switch random.number(in: 0..<6) {
    case 0: return "\(random.number(in: 0..<(1 << random.number(in: 1..<31))))"
    case 1: return noise
    case 2: return "/" + noise
    case 3: return "uid=1 keys=" + noise
    default: return random.pick(Self.words)
    }
  }

  @Test(arguments: TestRun.seeds(TestRun.isFull ? 1...20 : 1...2))
  func everyPrintedValueReadsBack(seed: UInt64) throws {
    var random = SeededGenerator(seed: seed)
    var settings = Settings()
    for key in KeyTable.all {
      let isAssigned = (0..<5000).contains { _ in
        let count = key.isList ? random.number(in: 1..<3) : 1
        return key.assign((0..<count).map { _ in candidate(&random) }, &settings) == nil
      }
      #expect(isAssigned, "\(key.path)")
    }
    for expected in [settings, Settings()] {
      var (variables, flags, file) = (Reader(), Reader(), Reader())
      let printed = expected.lines.map { ($0.key, $0.value ?? "(none)") }
      variables.read(
        environment: Dictionary(
          uniqueKeysWithValues: printed.map { (KeyTable.variable(of: $0.0), $0.1) }))
      flags.read(flags: printed.map { (key: $0.0, value: $0.1) })
      file.read(yaml: expected.lines.map(Listing.text).joined(separator: "\n"), path: "f.yaml")
      for reader in [variables, flags, file] {
        #expect(reader.problems == [])
        #expect(
          zip(reader.settings.lines, expected.lines).filter { $0.value != $1.value }.map(\.0) == [])
      }
    }
    // A printed list is also valid in nested YAML.
    for key in KeyTable.all where key.isList {
      let parts = key.path.split(separator: ".")
      var reader = Reader()
      reader.read(yaml: "\(parts[0]):\n  \(parts[1]): \(key.text(settings) ?? "")", path: "f.yaml")
      #expect(key.text(reader.settings) == key.text(settings), "\(reader.problems)")
    }
  }

  @Test func theWholeOutputIsASettingsFile() throws {
    let yaml = minimum + "sessions: {prefix: 'shop:'}\nrewrites: {ttlPrefixes: ['sess:']}\n"
    let path = try TestDirectory().write("f.yaml", yaml)
    let output = try Settings.explain(file: path, environment: [:], flags: [])
    #expect(try load(output + "\nthese settings are ok\n") == load(yaml))
  }
}
