// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("No output contains a secret", .faultTest)
struct SecretLeakTests {
  private static let marker = "s3cr3t"
  /// Longer than the 128 bytes that Redis quotes, with characters that renderers escape.
  private static let token = String(repeating: "\(marker)\"<'", count: 30)

  @Test(
    "A server that quotes the arguments of a disabled login command",
    arguments: [("HELLO", "redis"), ("AUTH", "redis"), ("AUTH", "sentinel")])
  func echoedPassword(command: String, peer: String) async throws {
    let file = try TestDirectory().write("password", Self.token)
    try await Topology.withSingle({ $0.extraRedis = ["rename-command \(command) \"\""] }) { lab in
      let address = "\(lab.initialMaster.endpoint)"
      let target =
        peer == "redis" ? ["--redis", address] : ["--sentinels", address, "--master", "m"]
      let arguments =
        target + setting("\(peer).passwordFile=\(file)", "failover.waitMilliseconds=500")
      try await ObservedDaemon.with(arguments) { observed in
        try await eventually("the rejection in an app's error") {
          try await observed.daemon.connect().command("GET", "k").json().contains(command)
        }
        for (name, text) in try await observed.allOutputs() {
          #expect(!text.contains(Self.marker), "the password is in \(name)")
        }
      }
    }
  }

  @Test("A client's own password is not sent to Redis, and session ids are not quoted in errors")
  func clientSecrets() async throws {
    let renamed = ["AUTH", "EVALSHA", "EVAL"].map { "rename-command \($0) \"\"" }
    try await withFixed({ $0.extraRedis = renamed }) { _, daemon in
      let subscriber = try await daemon.connect()
      try await subscriber.command("SUBSCRIBE", "news")
      let login = try await subscriber.command("AUTH", Self.marker)
      #expect(login.errorWord == "ERR" && !login.json().contains(Self.marker))
      let created = try await daemon.connect().command("SESSION.CREATE", "data", "USER", "ann")
      #expect(created.json().contains("unknown command"))
      #expect(!created.json().contains("args beginning with"))
    }
  }
}
