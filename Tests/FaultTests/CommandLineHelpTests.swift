// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

/// What ends `holdfast` before it asks a daemon. The unit tests have all that leaves it running.
@Suite struct CommandLineHelpTests {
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
}
