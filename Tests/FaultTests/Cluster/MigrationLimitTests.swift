// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("The limits that a migration's dry run checks", .faultTest)
struct MigrationLimitTests {
  @Test("A dry run names a limit only if the copy would exceed it")
  func dryRun() async throws {
    try await Topology.withSingle { lab in
      let folder = try TestDirectory()
      let file = try folder.write("f.yaml", "redis:\n  address: \(lab.initialMaster.endpoint)\n")
      // Eight values of 2 MB in one slot.
      for index in 0..<8 {
        _ = try await lab.initialMaster.query(["SETRANGE", "{a}\(index)", "2000000", "x"])
      }
      try await RedisCluster.with(RedisCluster.Options()) { cluster in
        for (name, value, compresses, isExceeded) in [
          ("maxmemory", "10mb", "no", true), ("maxmemory", "100mb", "no", false),
          ("client-query-buffer-limit", "1500kb", "no", true),
          ("proto-max-bulk-len", "1mb", "no", true), ("proto-max-bulk-len", "1mb", "yes", false),
        ] {
          _ = try await lab.initialMaster.query(["CONFIG", "SET", "rdbcompression", compresses])
          for node in cluster.nodes {
            try #require(try await node.query(["CONFIG", "SET", name, value]) == .okay)
          }
          let run = try await runProgram(
            Program.find("holdfast"),
            ["cluster", "migrate", "\(cluster.nodes[0].endpoint)", "--config", file, "--dry-run"],
            in: folder)
          #expect(run.output.contains("gets 8 keys"), "\(run)")
          #expect(run.output.contains("its \(name) is") == isExceeded, "\(run)")
        }
      }
    }
  }
}
