// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import TestSupport
import Testing

@testable import holdfast

extension CommandLineTests {
  @Test(
    arguments: [
      ("", [["ACTIVE"], ["DURATION"]]), ("--from A", [["LOGINS", "A", "A"]]),
      ("--from A --to B", [["LOGINS", "A", "B"]]), ("--failed A", [["FAILURES", "A"]]),
      ("--user ann", [["USER", "ann"]]),
    ] as [(String, [[String]])])
  func statsOptionsSelectTheQueries(line: String, queries: [[String]]) throws {
    let stats = try #require(parse("sessions stats \(line)") as? Sessions.Stats)
    #expect(stats.queries == queries)
  }

  @Test func statsRejectsAnOptionThatWouldBeIgnored() {
    #expect(usageError("sessions stats --to B") == "--to needs --from.")
    #expect(
      usageError("sessions stats --from A --user ann") == "--from cannot be combined with --user.")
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
