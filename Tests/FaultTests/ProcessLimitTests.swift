// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP
import RedisLab
import TestSupport
import Testing

@Suite("Limits of the daemon's process", .faultTest)
struct ProcessLimitTests {
  private static let refusal = RESPValue.error("ERR max number of clients reached")

  /// Starts the daemon through a command such as prlimit(1).
  private static func withWrappedDaemon(
    under command: String, in folder: TestDirectory, arguments: [String] = [],
    _ body: @Sendable (Node, Daemon) async throws -> Void
  ) async throws {
    let script = "#!/bin/sh\nexec \(command) \(try Daemon.find()) \"$@\"\n"
    let wrapper = try folder.write("wrapper", script, mode: 0o755)
    try await Topology.withSingle { lab in
      let daemon = try await Daemon.start(
        arguments: ["--redis", "\(lab.initialMaster.endpoint)"] + arguments, executable: wrapper)
      try await withDaemon(daemon) { try await body(lab.initialMaster, $0) }
    }
  }

  @Test(
    "Excess clients are refused, and descriptors remain for Redis and for operators",
    arguments: ["socket", "tcp", "tls"])
  func descriptors(listener: String) async throws {
    let (folder, port) = (try TestDirectory(), try Listener.freePort())
    var arguments = setting(
      "tcp.address=127.0.0.1:\(port)", "tcp.passwordFile=\(try folder.write("secret", "secret"))")
    if listener == "tls" {
      _ = try await Certificates(in: folder)
      arguments += setting(
        "tcp.tls=true", "tcp.certificateFile=\(folder.path)/addressed.pem",
        "tcp.keyFile=\(folder.path)/addressed.key")
    }
    try await Self.withWrappedDaemon(
      under: "prlimit --nofile=128:128", in: folder, arguments: arguments
    ) {
      redis, daemon in
      let app = try await daemon.connect()
      try #require(try await app.command("SET", "k", "1") == .simple("OK"))
      var crowd: [LabClient] = []
      for _ in 0..<150 {
        crowd.append(
          try await .connect(listener == "socket" ? daemon.endpoint : .tcp("127.0.0.1", port)))
      }
      let last = try #require(crowd.last)
      switch listener {
      case "socket": #expect(try await last.command("PING") == Self.refusal)
      case "tcp": #expect(try await last.receive() == Self.refusal)
      default:
        // The crowd never starts its handshakes. This client completes one.
        // Evicted handshakes can leave a descriptor free, so the crowd grows between attempts.
        let script = "timeout 5 openssl s_client -quiet -connect 127.0.0.1:\(port) </dev/null"
        var output = ""
        for _ in 0..<5 where !output.contains("max number of clients reached") {
          for _ in 0..<20 { crowd.append(try await .connect(.tcp("127.0.0.1", port))) }
          output = try await runProgram("/bin/sh", ["-c", script], in: folder).output
        }
        #expect(output.contains("max number of clients reached"), "\(output)")
      }
      try await daemon.waitForLog("the open file limit")
      #expect(try await daemon.connect().command("HOLDFAST.STATUS").dictionary != nil)
      try await redis.restart()
      let replies = try await app.pipeline([["MULTI"], ["SET", "k", "2"], ["EXEC"]])
      #expect(replies.last == .array([.simple("OK")]))
      for client in crowd { client.close() }
      try await eventually("room for a new client", every: 20) {
        try await daemon.connect().command("GET", "k") == .text("2")
      }
    }
  }

  @Test("Every thread keeps the nice value that the daemon was started with")
  func niceValue() async throws {
    try await Self.withWrappedDaemon(under: "nice -n 1", in: TestDirectory()) { _, daemon in
      try await daemon.waitUntilServing()
      let which = __priority_which_t(PRIO_PROCESS.rawValue)
      let expected = getpriority(which, id_t(daemon.pid))
      let threads = try FileManager.default.contentsOfDirectory(atPath: "/proc/\(daemon.pid)/task")
      let values = threads.compactMap { id_t($0) }.compactMap { thread -> Int32? in
        errno = 0
        let value = getpriority(which, thread)
        return errno == ESRCH ? nil : value
      }
      #expect(values.count > 4 && Set(values) == [expected])
    }
  }
}
