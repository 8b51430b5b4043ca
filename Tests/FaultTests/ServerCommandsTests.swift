// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP
import RedisLab
import Testing

/// The table of commands is compared with recorded answers of `COMMAND`; these with the server that
/// the tests run on.
@Suite("Commands of the server", .faultTest)
struct ServerCommandsTests {
  private static let versions = [
    "redis-6.2", "redis-7.0", "redis-8.2", "valkey-8.1", "valkey-9.1",
  ]
  /// Answered by closing the connection, so that a browser cannot send commands.
  private static let traps: Set<String> = ["POST", "HOST:"]

  @Test("match the recorded list for its version, or are all known if there is no list")
  func recorded() async throws {
    let options = TopologyOptions {
      $0.replicas = 0
      $0.sentinels = 0
    }
    try await Topology.with(options) { lab in
      let node = lab.initialMaster
      var lines: Set<String> = []
      for command in try await node.query(["COMMAND"]).elements ?? [] {
        Self.add(command, to: &lines)
      }
      try #require(lines.count > 200)
      let info = try await node.info("server")
      let kind = info["valkey_version"] == nil ? "redis" : "valkey"
      let version = (info["valkey_version"] ?? info["redis_version"] ?? "").split(separator: ".")
      let name = "\(kind)-\(version.prefix(2).joined(separator: "."))"
      if Self.versions.contains(name) {
        let recorded = try Self.recorded(name)
        #expect(lines == recorded, "\(name)")
      } else {
        // Not one of those that were recorded: it must at least know nothing that no other knows.
        let known = Set(try Self.versions.flatMap { try Self.recorded($0).map(Self.commandName) })
        let more = Set(lines.map(Self.commandName)).subtracting(known)
        #expect(more.isEmpty, "\(name)")
      }
    }
  }

  /// A line as in the files, for a command and each of its subcommands; none for what modules
  /// bring.
  private static func add(_ command: RESPValue, to lines: inout Set<String>) {
    guard let fields = command.elements, fields.count > 5, let name = fields[0].text,
      !traps.contains(name.uppercased())
    else { return }
    let flags = (fields[2].elements ?? []).compactMap(\.text)
    guard !flags.contains("module") else { return }
    let numbers = fields[3...5].compactMap(\.integerValue).map(String.init)
    lines.insert(
      "\(name.uppercased()) \(fields[1].integerValue ?? 0) \(flags.contains("write") ? "write" : "-") "
        + numbers.joined(separator: " "))
    guard fields.count > 9 else { return }
    for subcommand in fields[9].elements ?? [] { add(subcommand, to: &lines) }
  }

  /// `may-replicate` is no mark that `COMMAND` tells.
  private static func recorded(_ name: String) throws -> Set<String> {
    let folder = #filePath.split(separator: "/").dropLast(2).joined(separator: "/")
    let text = try String(
      contentsOfFile: "/\(folder)/ProxyTests/Fixtures/\(name)-commands.txt", encoding: .utf8)
    return Set(
      text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { line in
        line.split(separator: " ").map { $0 == "may-replicate" ? "-" : String($0) }
          .joined(separator: " ")
      })
  }

  private static func commandName(_ line: String) -> String {
    String(line.prefix { $0 != " " })
  }
}
