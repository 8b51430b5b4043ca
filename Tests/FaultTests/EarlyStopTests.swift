// SPDX-License-Identifier: Apache-2.0
import Glibc
import RedisLab
import TestSupport
import Testing

@Suite("A stop during startup", .faultTest)
struct EarlyStopTests {
  @Test("SIGTERM stops the daemon gracefully as soon as its socket exists")
  func terminateImmediately() async throws {
    try await withDirectory { folder in
      let program = try Daemon.find()
      for round in 1...5 {
        let path = "\(folder.path)/\(round).sock"
        let daemon = try ChildProcess.start(
          program, arguments: [program, "--redis", "127.0.0.1:1", "--listen", path])
        try await LabThread.run {
          let deadline = ContinuousClock.now + .seconds(60)
          while access(path, F_OK) != 0, ContinuousClock.now < deadline { usleep(50) }
          daemon.signal(SIGTERM)
        }
        #expect(try await daemon.wait() == .exited(0))
      }
    }
  }
}
