// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

/// What ends `holdfast` before it asks a daemon. The unit tests have all that leaves it running.
@Suite(.faultTest) struct CommandLineHelpTests {
  @Test(
    arguments: [
      ("", 0, "Sessions:"), ("--socket /s --version", 0, "holdfast 0."),
      ("help top", 0, "--interval=SECONDS"),
      ("sessions", 0, "logout"), ("sessions list -h", 0, "holdfast sessions list [OPTION...] USER"),
      ("events --count", 64, "'--count' requires an argument"), ("status -x", 64, "invalid option"),
      ("status --json=1", 64, "doesn't allow an argument"), ("statsu", 64, "did you mean"),
      ("--complete config", 0, "check\tChecks a file"),
    ] as [(String, Int32, String)])
  func helpAndMistakes(line: String, status: Int32, text: String) async throws {
    try await withFolder { folder in
      let words = line.split(separator: " ").map(String.init)
      let run = try await runProgram(try Program.find("holdfast"), words, in: folder)
      #expect(run.status == .exited(status) && run.output.contains(text), "\(run)")
    }
  }

  /// As bash calls the script at a tab. `compopt` is how the script asks for files.
  @Test(
    arguments: [
      ("holdfast stat", "status"), ("holdfast sessions l", "list logout"),
      ("holdfast --socket /s config ", "check show"), ("holdfast status --j", "--json"),
      ("holdfast --socket ", "files"), ("holdfast status --password-file=/e", "files"),
      ("holdfast config check ", "files"),
    ])
  func bashCompletes(line: String, offers: String) async throws {
    let script = """
      compopt() { printf files; }
      eval "$1"
      COMP_LINE=$2 COMP_POINT=${#2} _holdfast "$0"
      echo "${COMPREPLY[*]}"
      """
    let completion = try Project.text("systemd/completions/holdfast.bash")
    try await withFolder { folder in
      let words = ["-c", script, try Program.find("holdfast"), completion, line]
      let run = try await runProgram("/bin/bash", words, in: folder)
      #expect(run.output == offers + "\n", "\(run)")
    }
  }
}
