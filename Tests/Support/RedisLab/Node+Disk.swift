// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP

extension Node {
  /// Redis then answers `MISCONF`, as with a full disk, which only root could set up.
  package func failSnapshots() async throws {
    let snapshot = try await snapshotPath()
    try? FileManager.default.removeItem(atPath: snapshot)
    try FileManager.default.createDirectory(atPath: snapshot, withIntermediateDirectories: false)
    try await require(["CONFIG", "SET", "save", "3600 1"])
    try await require(["BGSAVE", "SCHEDULE"])
    try await eventually("a failed snapshot") {
      try await self.info("persistence")["rdb_last_bgsave_status"] == "err"
    }
  }

  package func allowSnapshots() async throws {
    try FileManager.default.removeItem(atPath: await snapshotPath())
    try await require(["CONFIG", "SET", "save", ""])
  }

  private func snapshotPath() async throws -> String {
    guard let directory = try await require(["CONFIG", "GET", "dir"]).elements?.last?.text else {
      throw LabError.failed("\(self) does not name its directory")
    }
    return "\(directory)/dump.rdb"
  }
}
