// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import TestSupport
import Testing

@testable import holdfast

/// Command lines of release 1d1f191.
extension CommandLineTests {
  @Test(
    arguments: [
      ("--from A --user ann", [["LOGINS", "A", "A"]], "--user"),
      ("--from A --to B --user ann", [["LOGINS", "A", "B"]], "--user"),
      ("--to B", [["ACTIVE"], ["DURATION"]], "--to"),
      ("--to B --user ann", [["USER", "ann"]], "--to"),
      ("--from A --to B", [["LOGINS", "A", "B"]], nil), ("--failed A", [["FAILURES", "A"]], nil),
      ("--user ann", [["USER", "ann"]], nil),
    ] as [(String, [[String]], String?)])
  func statsWarnsAboutAnIgnoredOption(line: String, queries: [[String]], ignored: String?) throws {
    let stats = try #require(parse("sessions stats \(line)") as? Sessions.Stats)
    #expect(stats.queries == queries)
    #expect(stats.warning.map { String($0.prefix { $0 != " " }) } == ignored)
  }

  @Test(arguments: ["--from", "--to", "--user"])
  func statsRejectsOtherOptionsWithFailed(option: String) {
    #expect(
      usageError("sessions stats --failed A \(option) B")
        == "--failed cannot be combined with --from, --to or --user.")
  }

  @Test(arguments: ["bash", "zsh", "fish"], [" ", "="])
  func printsACompletionScriptWithTheSubcommands(shell: String, separator: String) throws {
    let exit = try #require(throws: (any Error).self) {
      try parse("--generate-completion-script\(separator)\(shell)")
    }
    #expect(Holdfast.exitCode(for: exit) == .success)
    let script = Holdfast.message(for: exit)
    #expect(script.contains("switchover") && script.contains("holdfast"))
  }

  @Test(arguments: ["tcsh", "bash zsh"])
  func aCompletionScriptNeedsOneSupportedShell(arguments: String) {
    #expect(usageError("--generate-completion-script \(arguments)") != nil)
  }
}
