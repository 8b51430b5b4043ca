// SPDX-License-Identifier: Apache-2.0
import Foundation
import Testing

@testable import holdfast

/// Command lines of release 1d1f191. Part of the serialized suite because argp has global state.
extension CommandLineTests {
  private func command(_ line: String) throws -> any holdfast.Command {
    try Invocation(line.split(separator: " ").map(String.init)).parse()
  }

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
    let stats = try #require(command("sessions stats \(line)") as? Sessions.Stats)
    #expect(stats.queries == queries)
    #expect(stats.warning.map { String($0.prefix { $0 != " " }) } == ignored)
  }

  @Test(arguments: ["--from", "--to", "--user"])
  func statsRejectsOtherOptionsWithFailed(option: String) {
    #expect(throws: UsageError("--failed cannot be combined with --from, --to or --user")) {
      try command("sessions stats --failed A \(option) B")
    }
  }

  @Test(arguments: ["bash", "zsh", "fish"])
  func theGeneratedCompletionScriptIsThePackagedOne(shell: String) throws {
    let file = URL(filePath: #filePath).deletingLastPathComponent()
      .appending(path: "../../systemd/completions/holdfast.\(shell)")
    let packaged = try String(contentsOf: file, encoding: .utf8)
    let option = "--generate-completion-script"
    let scripts = [
      try command("\(option) \(shell)") as? CompletionScript,
      try command("\(option)=\(shell)") as? CompletionScript,
      try CompletionScript.requested(by: [option], loginShell: "/usr/bin/\(shell)"),
    ]
    for script in scripts {
      var lines = try #require(script).text.split(separator: "\n")
      if shell == "zsh" {
        #expect(lines.remove(at: 1) == "_holdfast() {")
        #expect(lines.removeLast().contains("compdef _holdfast holdfast"))
        #expect(lines.removeLast() == "}")
      }
      #expect(lines == packaged.split(separator: "\n"))
    }
  }

  @Test(arguments: [[], ["tcsh"], ["bash", "zsh"]])
  func aCompletionScriptNeedsOneSupportedShell(arguments: [String]) {
    #expect(throws: UsageError.self) {
      try CompletionScript.requested(
        by: ["--generate-completion-script"] + arguments, loginShell: nil)
    }
  }
}
