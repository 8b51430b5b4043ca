// SPDX-License-Identifier: Apache-2.0
import Glibc
import RedisLab
import TestSupport
import Testing

@Suite("Access rules and output with unusual clients and text", .faultTest)
struct UntrustedInputTests {
  @Test(
    "A group's rule applies to a member of 300 groups", .enabled(if: geteuid() == 0, "needs root"))
  func manyGroups() async throws {
    try await withFixed(arguments: setting("access.rules=gid=60300 allow=read")) { _, daemon in
      let groups = (60001...60300).map { "\($0)" }.joined(separator: ",")
      try await withDirectory { folder in
        let write = try await runProgram(
          "/usr/bin/setpriv",
          ["--groups", groups, "redis-cli", "-s", daemon.socketPath, "SET", "k", "v"], in: folder)
        #expect(write.output.contains("DENIED SET"), "\(write.output)")
      }
    }
  }

  @Test("Error messages contain no escape sequences")
  func errorMessages() async throws {
    try await withDirectory { folder in
      let path = "\(folder.path)/\u{1B}[31mmissing"
      let outputs = [
        try await runProgram(Program.find("holdfast"), ["ping", "--socket", path], in: folder),
        try await runProgram(Daemon.find(), ["--check-config", "--config", path], in: folder),
      ].map(\.output)
      for output in outputs {
        #expect(output.contains("[31mmissing") && Set(output.controlCodes) == [0x0A], "\(output)")
      }
    }
  }

  @Test("The status page forbids scripts")
  func contentSecurityPolicy() async throws {
    try await withDirectory { folder in
      let path = "\(folder.path)/web.sock"
      try await withFixed(arguments: setting("metrics.listen=\(path)")) { _, _ in
        try await eventually("the metrics listener") { (try? BlockingClient(.unix(path))) != nil }
        let response = try await LabThread.run {
          let client = try BlockingClient(.unix(path))
          try client.write(Array("HEAD / HTTP/1.0\r\n\r\n".utf8))
          var bytes: [UInt8] = []
          while let part = try? client.read(), !part.isEmpty { bytes += part }
          return String(decoding: bytes, as: UTF8.self)
        }
        #expect(response.contains("content-security-policy: default-src 'none';"), "\(response)")
      }
    }
  }
}
