// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

@Suite("Certificates and passwords as editors save them", .faultTest)
struct SavedFileTests {
  @Test("PEM files may have a byte order mark, UTF-16, CR, indentation or no final newline")
  func certificates() async throws {
    let folder = try TestDirectory()
    _ = try await Certificates(in: folder)
    let (leaf, key) = (folder.read("addressed.pem"), folder.read("addressed.key"))
    let chain = String(leaf.dropLast()) + folder.read("ca.pem")
    func check(_ certificate: [UInt8], _ key: [UInt8]) async throws -> String {
      let pem = try folder.write("c", bytes: certificate)
      let arguments = setting(
        "redis.tls.enabled=true", "redis.tls.caFile=\(pem)", "redis.tls.certificateFile=\(pem)",
        "redis.tls.keyFile=\(try folder.write("k", bytes: key))")
      return try await runProgram(
        Daemon.find(), ["--check-config", "--redis", "127.0.0.1:1"] + arguments, in: folder
      ).output
    }
    let editors: [@Sendable (String) -> [UInt8]] = [
      { Array(("\u{FEFF}" + $0).utf8) }, { [0xFF, 0xFE] + $0.utf8.flatMap { [$0, 0] } },
      { Array($0.replacing("\n", with: "\r").utf8) },
      { Array(("  " + $0.replacing("\n", with: " \n\n  ")).utf8) },
    ]
    for save in editors {
      let output = try await check(save(chain), save(key))
      #expect(output.contains("these settings are ok"), "\(output.suffix(300))")
    }
    #expect(try await check(Array(key.utf8), Array(leaf.utf8)).contains("only a private key"))
  }

  @Test("Both executables read a Windows password file, and the daemon logs input warnings")
  func passwords() async throws {
    let folder = try TestDirectory()
    let file = try folder.write("password", "\u{FEFF}secret\r\n")
    let clean = try folder.write("clean", "secret")
    let arguments = setting("listen.passwordFile=\(file)", "locks.prefixes=sess:*")
    try await withFixed(arguments: arguments) { _, daemon in
      let program = try Program.find("holdfast")
      for path in [file, clean] {
        let run = try await runProgram(
          program, ["maintenance", "--socket", daemon.socketPath, "--password-file", path],
          in: folder)
        try #require(run.status == .exited(0), "\(run.output)")
      }
      try await daemon.waitForLog("is a prefix, not a pattern")
    }
  }
}
