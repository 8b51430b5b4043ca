// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing
import Wording

/// Help, usage errors and completions of the real executable.
@Suite(.faultTest) struct CommandLineHelpTests {
  @Test(
    arguments: [
      ("", 0, "SESSION SUBCOMMANDS:"), ("--socket /s --version", 0, "holdfast \(productVersion) "),
      ("version", 0, "holdfast \(productVersion) "), ("help top", 0, "--interval <seconds>"),
      ("sessions help list", 0, "holdfast sessions list <user>"), ("sessions", 0, "logout"),
      ("sessions list -h", 0, "holdfast sessions list <user>"), ("top -?", 0, "--once"),
      ("top --usage", 0, "--once"), ("events --count", 64, "Missing value for '--count"),
      ("status -x", 64, "Unknown option '-x'"), ("status --json=1", 64, "does not take any value"),
      ("statsu", 64, "Did you mean"), ("--complete config", 0, "check\tValidate"),
    ] as [(String, Int32, String)])
  func helpAndMistakes(line: String, status: Int32, text: String) async throws {
    try await withDirectory { folder in
      let words = line.split(separator: " ").map(String.init)
      let run = try await runProgram(try Program.find("holdfast"), words, in: folder)
      #expect(run.status == .exited(status) && run.output.contains(text), "\(run)")
    }
  }

  @Test func theCompletionScriptDefaultsToTheLoginShell() async throws {
    let run = try await runProgram(
      try Program.find("holdfast"), ["--generate-completion-script"], in: TestDirectory(),
      environment: ["SHELL": "/usr/bin/zsh"])
    #expect(run.status == .exited(0) && run.output.hasPrefix("#compdef holdfast"))
  }

  /// Calls the script as bash does for a tab. `@` stands for a directory with one file, `marker`.
  @Test(
    arguments: [
      ("holdfast stat", "status"), ("holdfast sessions l", "list logout"),
      ("holdfast --socket /s config c", "check"), ("holdfast status --j", "--json"),
      ("holdfast --socket @/m", "@/marker"), ("holdfast status --password-file @/m", "@/marker"),
      ("holdfast config check @/m", "@/marker"), ("holdfast sw", "switchover"),
    ])
  func bashCompletes(line: String, offers: String) async throws {
    let script = """
      source <("$0" --generate-completion-script bash)
      COMP_LINE=$1 COMP_POINT=${#1}
      read -ra COMP_WORDS <<<"$1"
      COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
      _holdfast holdfast "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
      echo "${COMPREPLY[*]}"
      """
    let folder = try TestDirectory()
    try folder.write("marker", "")
    let words = [
      "-c", script, try Program.find("holdfast"), line.replacing("@", with: folder.path),
    ]
    let run = try await runProgram("/bin/bash", words, in: folder)
    #expect(run.output == offers.replacing("@", with: folder.path) + "\n", "\(run)")
  }
}
