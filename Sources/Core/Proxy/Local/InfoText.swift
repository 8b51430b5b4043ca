// SPDX-License-Identifier: Apache-2.0
import RESP

/// The master's `INFO` reply, with gaps for the fields that the daemon fills in. A client is
/// connected to the daemon, and should not learn of other nodes.
struct InfoText {
  enum Field: String, CaseIterable {
    case mode = "redis_mode"
    /// Valkey's name for it.
    case serverMode = "server_mode"
    case port = "tcp_port"
    case clients = "connected_clients"
    case clientsMax = "maxclients"
    case blocked = "blocked_clients"
    case connections = "total_connections_received"
    case commands = "total_commands_processed"
    case rejected = "rejected_connections"
    case role
    case cluster = "cluster_enabled"
  }

  private enum Part {
    case text(Range<Int>)
    case field(Field)
  }

  private let bytes: [UInt8]
  private var parts: [Part] = []

  /// Scans the reply once, so that writing it for each client is cheap.
  init(_ bytes: [UInt8]) {
    self.bytes = bytes
    var kept = 0
    var start = 0
    while start < bytes.count {
      let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? bytes.count
      let field = Self.field(bytes[start..<end])
      if field != nil || Self.isReplica(bytes[start..<end]) {
        if kept < start { parts.append(.text(kept..<start)) }
        if let field { parts.append(.field(field)) }
        kept = end
      }
      start = end
    }
    if kept < bytes.count { parts.append(.text(kept..<bytes.count)) }
  }

  func write(to out: inout [UInt8], _ value: (Field) -> String) {
    for part in parts {
      switch part {
      case .text(let range): out += bytes[range]
      case .field(let field): out += "\(field.rawValue):\(value(field))\r\n".utf8
      }
    }
  }

  private static let names = Field.allCases.map { (Array("\($0.rawValue):".utf8), $0) }

  private static func field(_ line: ArraySlice<UInt8>) -> Field? {
    names.first { line.starts(with: $0.0) }?.1
  }

  /// Whether a line names a replica (`slave0:ip=...`). A client that discovers replicas would
  /// connect to them and bypass the fence.
  private static func isReplica(_ line: ArraySlice<UInt8>) -> Bool {
    guard line.starts(with: "slave".utf8) else { return false }
    let rest = line.dropFirst("slave".utf8.count)
    let digits = rest.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
    return !digits.isEmpty && rest.dropFirst(digits.count).first == UInt8(ascii: ":")
  }
}

/// The sections that a client requests from `INFO`.
struct InfoRequest {
  /// Longer names match nothing.
  static let nameBytesMax = 64
  /// More names than there are sections would only cost time.
  static let namesMax = 64

  /// The command for the master; nil if the client needs only the daemon's section.
  let words: [[UInt8]]?
  let names: Set<[UInt8]>

  init(_ arguments: RequestArguments) {
    var found: [[UInt8]] = []
    for index in 1..<max(1, min(arguments.count, Self.namesMax + 1))
    where arguments[index].count <= Self.nameBytesMax {
      let name = arguments[index].map { (65...90).contains($0) ? $0 | 0x20 : $0 }
      if !found.contains(name) { found.append(name) }
    }
    names = arguments.count > 1 ? Set(found) : [Array("default".utf8)]
    let asked = found.filter { $0 != Self.own }
    words = asked.isEmpty && arguments.count > 1 ? nil : [Array("INFO".utf8)] + asked
  }

  func includes(_ section: String) -> Bool {
    names.contains(Array(section.lowercased().utf8))
      || Self.all.contains { names.contains($0) }
  }

  private static let own = Array("holdfast".utf8)
  private static let all = ["default", "all", "everything"].map { Array($0.utf8) }
}
