// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// The differences from servers newer than Redis 7.0 that `reference/redis-compatibility.md`
/// documents. An instance follows one connection.
struct VersionDifferences {
  private let isNewer: Bool
  private let isValkey: Bool
  /// The names that failed `HELLO` commands may have set at the daemon only.
  private var namesOfFailedHellos: [RESPValue] = []

  init(server: BlockingClient) throws {
    let info = try server.command(["INFO", "server"])
    let version = (info.infoField("redis_version") ?? "").split(separator: ".")
    isNewer = !version.compactMap { Int($0) }.lexicographicallyPrecedes([7, 2])
    isValkey = info.infoField("valkey_version") != nil
  }

  /// Call it for every exchange, in order.
  mutating func allow(_ exchange: Exchange) -> Bool {
    guard isNewer else { return false }
    let request = exchange.request
    switch request.name {
    case "HELLO" where exchange.plainStarts(with: "-"):
      for index in request.arguments.indices.dropLast() where request.word(index) == "SETNAME" {
        let name = request.arguments[index + 1]
        namesOfFailedHellos.append(name.isEmpty ? .null : .bulk(name))
      }
      // Newer servers check all options before the password.
      return exchange.plainStarts(with: "-ERR ") && exchange.holdfastStarts(with: "-WRONGPASS ")
    case "HELLO": return Self.isSameHello(exchange)
    case "CLIENT|GETNAME":
      return Self.value(of: exchange.holdfast).map(namesOfFailedHellos.contains) ?? false
    case "WAIT":
      return exchange.plainStarts(with: "-ERR timeout is out of range")
        && exchange.holdfastStarts(with: ":")
    case "READONLY", "READWRITE":
      return isValkey && exchange.plainStarts(with: "+OK")
        && exchange.holdfastStarts(with: "-ERR This instance has cluster support disabled")
    case "ROLE", "EXEC":
      // Redis 8 advances its replication offset even without replicas.
      return exchange.plain != exchange.holdfast
        && exchange.plain.map(Self.withoutRoleOffsets)
          == exchange.holdfast.map(Self.withoutRoleOffsets)
    case "INFO" where isValkey && request.cluster != nil:
      var standalone = exchange
      standalone.plain = exchange.plain.map(Self.withoutClusterFields)
      standalone.holdfast = exchange.holdfast.map(Self.withoutClusterFields)
      return Differences.allow(standalone, isOpen: false)
    default: return false
    }
  }

  /// Valkey aborts a transaction that contains `MULTI` or `WATCH`. On a cluster the daemon refuses
  /// only that command, so both sides would continue with different data.
  func comparableOnCluster(_ sequence: TestSequence) -> TestSequence {
    guard isValkey else { return sequence }
    var rounds = sequence.rounds
    for index in rounds.indices {
      rounds[index].requests.removeAll {
        let isNested =
          $0.name == "MULTI" && $0.arguments.count == 1
          || $0.name == "WATCH" && $0.arguments.count > 1
        return isNested && $0.cluster?.isInTransaction == true
      }
    }
    return TestSequence(seed: sequence.seed, rounds: rounds.filter { !$0.requests.isEmpty })
  }

  /// The daemon calls itself `redis`, lists no modules and has its own connection IDs.
  private static func isSameHello(_ exchange: Exchange) -> Bool {
    guard var expected = value(of: exchange.plain)?.dictionary,
      let found = value(of: exchange.holdfast)?.dictionary, let id = found["id"]
    else { return false }
    (expected["server"], expected["modules"], expected["id"]) = (.text("redis"), .array([]), id)
    return found == expected && exchange.plain.map(\.first) == exchange.holdfast.map(\.first)
  }

  private static func withoutRoleOffsets(_ frame: [UInt8]) -> [[UInt8]] {
    let lines = frame.split(separator: 0x0A, omittingEmptySubsequences: false).map { Array($0) }
    let role = Array("master\r".utf8)
    return lines.indices.filter { $0 == 0 || lines[$0 - 1] != role }.map { lines[$0] }
  }

  private static func withoutClusterFields(_ frame: [UInt8]) -> [UInt8] {
    let lines = frame.split(separator: 0x0A, omittingEmptySubsequences: false).filter { line in
      !["cluster_", "total_cluster_"].contains { line.starts(with: $0.utf8) }
    }
    return Array(lines.joined(separator: [0x0A]))
  }

  private static func value(of frames: [[UInt8]]) -> RESPValue? {
    frames.first?.withUnsafeBytes { RESPValue(reply: $0, limits: ScanLimits()) }
  }
}
