// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

/// A daemon together with everything that it shows to operators.
struct ObservedDaemon: Sendable {
  let daemon: Daemon
  let folder: TestDirectory
  private let port: Int

  static func with(
    _ arguments: [String], _ body: @Sendable (ObservedDaemon) async throws -> Void
  ) async throws {
    let (folder, port) = (try TestDirectory(), try Listener.freePort())
    let daemon = try await Daemon.start(
      arguments: arguments + setting("metrics.listen=127.0.0.1:\(port)"),
      environment: ["STATE_DIRECTORY": folder.path])
    try await withDaemon(daemon) {
      try await body(ObservedDaemon(daemon: $0, folder: folder, port: port))
    }
  }

  /// The HTTP response for a path, with its status line.
  func page(_ path: String) async throws -> String {
    let script =
      "exec 3<>/dev/tcp/127.0.0.1/\(port); printf 'GET \(path) HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3"
    return try await eventually("the page \(path)", every: 100) { () -> String? in
      let output = try await runProgram("/bin/bash", ["-c", script], in: TestDirectory()).output
      return output.hasPrefix("HTTP/") ? output : nil
    }
  }

  /// What `holdfast` prints, on standard output and standard error.
  func tool(_ arguments: String...) async throws -> String {
    try await runProgram(
      Program.find("holdfast"), arguments + ["--socket", daemon.socketPath], in: TestDirectory()
    ).output
  }

  /// Every output by name.
  func allOutputs() async throws -> [String: String] {
    var outputs = ["log": daemon.log]
    let client = try await daemon.connect()
    for command in ["STATUS", "DOCTOR", "EVENTS", "FAILOVERS", "CONFIG", "TOP"] {
      outputs[command] = try await client.command("HOLDFAST.\(command)").json()
    }
    outputs["GET"] = try await client.command("GET", "k").json()
    outputs["SESSION.CREATE"] = try await client.command("SESSION.CREATE", "data").json()
    for path in ["/", "/metrics", "/ready", "/status.json"] { outputs[path] = try await page(path) }
    for command in ["ping", "status", "report"] { outputs[command] = try await tool(command) }
    outputs["state files"] = try await runProgram(
      "/bin/bash", ["-c", "cat \(folder.path)/*"], in: TestDirectory()
    ).output
    return outputs
  }
}

extension LabClient {
  /// The id and address of each of the daemon's data connections, asked of Redis.
  func dataConnections() async throws -> [(id: String, address: String)] {
    let list = try await command("CLIENT", "LIST").text ?? ""
    return list.split(separator: "\n").filter { $0.contains(":link ") }.map { line in
      let fields = line.split(separator: " ")
      return (String(fields[0].dropFirst("id=".count)), String(fields[1].dropFirst("addr=".count)))
    }
  }

  /// Closes the daemon's data connections and leaves its monitor connected.
  func killDataConnections() async throws {
    for link in try await dataConnections() { try await command("CLIENT", "KILL", "ID", link.id) }
  }
}
