// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// One connection to a master on which every key and session exists, and whose replicas never lag.
///
/// A benchmark sends the same commands in each iteration. Earlier replies are therefore reused for
/// input of the same length, which keeps the master's own work out of the measurement.
final class CannedMaster {
  let runID: String
  /// Whether the connection has carried more than its handshake.
  private(set) var hasServedKeys = false
  private let bodyBytes: Int
  private var skipsReply = false
  /// The results of an open transaction.
  private var queued: [[UInt8]]?
  private var repliesByInputLength: [Int: [UInt8]] = [:]

  /// All the fields that Redis 7.0 sends, because parsing them is part of a durable write's cost.
  private static let replicationInfo: String = {
    let replicas = Deployment.replicas.enumerated().map {
      "slave\($0):ip=\($1.host),port=\($1.port),state=online,offset=2000000,lag=0"
    }
    let history = [
      "master_failover_state:no-failover", "master_replid:\(String(repeating: "a", count: 40))",
      "master_replid2:\(String(repeating: "0", count: 40))", "master_repl_offset:2000000",
      "second_repl_offset:-1", "repl_backlog_active:1", "repl_backlog_size:1048576",
      "repl_backlog_first_byte_offset:951425", "repl_backlog_histlen:1048576",
    ]
    let role = ["# Replication", "role:master", "connected_slaves:\(replicas.count)"]
    return (role + replicas + history).map { $0 + "\r\n" }.joined()
  }()

  init(runID: String, bodyBytes: Int) {
    self.runID = runID
    self.bodyBytes = bodyBytes
  }

  /// - Parameter input: Whole commands.
  func replies(to input: UnsafeRawBufferPointer) throws -> [UInt8] {
    if let known = repliesByInputLength[input.count] { return known }
    var replies: [UInt8] = []
    var scanner = RequestScanner(limits: ScanLimits())
    var offset = 0
    while let command = try scanner.next(in: input, from: offset) {
      let arguments = scanner.arguments.map {
        String(decoding: input[(offset + $0.start)..<(offset + $0.end)], as: UTF8.self)
      }
      replies += reply(to: arguments)
      offset += command.byteCount
    }
    if hasServedKeys { repliesByInputLength[input.count] = replies }
    return replies
  }

  private func reply(to arguments: [String]) -> [UInt8] {
    defer { skipsReply = arguments == ["CLIENT", "REPLY", "SKIP"] }
    if skipsReply || arguments.last == "SKIP" { return [] }
    if arguments == ["EXEC"], let results = queued.take() {
      return Array("*\(results.count)\r\n".utf8) + results.joined()
    }
    let data = dataReply(to: arguments)
    hasServedKeys = hasServedKeys || data != nil
    let result = data ?? handshakeReply(to: arguments)
    guard queued == nil else {
      queued?.append(result)
      return Array("+QUEUED\r\n".utf8)
    }
    if arguments == ["MULTI"] { queued = [] }
    return result
  }

  /// Returns nil for a command of the handshake, and for a stamp.
  private func dataReply(to arguments: [String]) -> [UInt8]? {
    var reply: [UInt8] = []
    switch arguments.first {
    case "GET": return Sample.bulk(bodyBytes: bodyBytes)
    case "EVAL" where arguments[1].hasPrefix("#!"): return nil
    case "SETEX", "EVAL": return Sample.ok
    case "PUBLISH": reply.writeInteger(0)
    case "WAIT": reply.writeInteger(Int64(Deployment.replicas.count))
    case "INFO" where arguments.last == "replication": reply.writeBulk(Self.replicationInfo)
    case "PTTL": reply.writeInteger(7_200_000)
    case "MGET":
      reply.writeArrayHeader(arguments.count - 1)
      for key in arguments.dropFirst() {
        if key == "sessions:epoch" {
          reply.writeNull(.two)
        } else {
          reply += Sample.bulk(bodyBytes: bodyBytes)
        }
      }
    case "HMGET":
      // The fields of a session, in the order of `Sample.sessionFields`.
      let fields: [String?] = [
        String(repeating: "x", count: bodyBytes), "1", nil, nil, nil, nil, "1797887600000",
        "7200000", "1797801200000",
      ]
      reply.writeArrayHeader(arguments.count - 2)
      for field in fields.prefix(arguments.count - 2) {
        if let field { reply.writeBulk(field) } else { reply.writeNull(.two) }
      }
    default: return nil
    }
    return reply
  }

  private func handshakeReply(to arguments: [String]) -> [UInt8] {
    var reply: [UInt8] = []
    switch arguments.prefix(2) {
    case ["HELLO", "2"], ["HELLO", "3"]:
      reply.writeArrayHeader(4)
      for word in ["id", "7", "role", "master"] { reply.writeBulk(word) }
    case ["INFO", "server"]: reply.writeBulk("redis_version:7.0.15\r\nrun_id:\(runID)\r\n")
    case ["ZADD", "holdfast:stamps"]: reply.writeInteger(0)
    case _ where arguments.first == "EVAL": reply.writeInteger(0)
    default: reply.writeSimple("OK")
    }
    return reply
  }
}
