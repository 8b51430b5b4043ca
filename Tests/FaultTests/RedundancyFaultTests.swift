// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// Status and doctor agree on whether a host can be lost.
@Suite(.faultTest) struct RedundancyFaultTests {
  private func expect(
    _ command: String, _ daemon: Daemon, exits code: Int32? = nil, saying text: String
  ) async throws {
    let arguments =
      command.split(separator: " ").map(String.init) + ["--socket", daemon.socketPath]
    try await eventually("holdfast \(command) saying \(text)", every: 500) {
      let run = try await runProgram(Program.find("holdfast"), arguments, in: TestDirectory())
      let output = run.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
      return output.contains(text) && (code.map { run.status == .exited($0) } ?? true)
    }
  }

  @Test func warnsWhileTheNextFaultWouldStopWrites() async throws {
    try await withLab { lab, daemon in
      try await expect(
        "status --wait-redundant 0", daemon, exits: 0, saying: "Redundancy protected")
      try await expect("status", daemon, saying: "Durability replicated (in-sync, minReplicas auto")

      _ = try await lab.initialMaster.query(["CONFIG", "SET", "min-replicas-to-write", "2"])
      try await expect("status", daemon, exits: 0, saying: "than min-replicas-to-write (2)")
      _ = try await lab.initialMaster.query(["CONFIG", "SET", "min-replicas-to-write", "0"])

      await lab.sentinels[0].kill()
      try await expect("status --brief", daemon, exits: 0, saying: "leave 1 of 3 sentinels")
      await lab.nodes.first { $0 !== lab.initialMaster }?.kill()
      try await expect("status", daemon, exits: 0, saying: "minReplicas (1) Fix Restore")
      try await expect("status --wait-redundant 1", daemon, exits: 1, saying: "AT RISK losing")
      try await expect(
        "status --brief --wait-redundant 0", daemon, exits: 1, saying: "hosts running. Restore")
      try await expect("doctor", daemon, saying: "ADVICE deployment: at risk: losing")
    }
  }
}
