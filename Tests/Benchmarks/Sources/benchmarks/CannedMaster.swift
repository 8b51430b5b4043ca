// SPDX-License-Identifier: Apache-2.0
import RESP

/// One connection to a cluster's master, on which every key and every session exists.
///
/// A benchmark sends the same commands in each iteration. The last replies are therefore reused for
/// input of the same length, which keeps the master's own work out of the measurement.
final class CannedMaster {
  let runID: String
  /// Whether the connection has carried more than its handshake.
  private(set) var hasServedKeys = false
  private let bodyBytes: Int
  private var last: (inputBytes: Int, replies: [UInt8]) = (0, [])

  init(runID: String, bodyBytes: Int) {
    self.runID = runID
    self.bodyBytes = bodyBytes
  }

  /// - Parameter input: Whole commands.
  func replies(to input: UnsafeRawBufferPointer) throws -> [UInt8] {
    if hasServedKeys, input.count == last.inputBytes { return last.replies }
    var replies: [UInt8] = []
    var scanner = RequestScanner(limits: ScanLimits())
    var offset = 0
    while let command = try scanner.next(in: input, from: offset) {
      let arguments = scanner.arguments.map {
        String(decoding: input[(offset + $0.start)..<(offset + $0.end)], as: UTF8.self)
      }
      let data = dataReply(to: arguments)
      hasServedKeys = hasServedKeys || data != nil
      replies += data ?? handshakeReply(to: arguments)
      offset += command.byteCount
    }
    last = (input.count, replies)
    return replies
  }

  /// Returns nil for a command that names no key.
  private func dataReply(to arguments: [String]) -> [UInt8]? {
    var reply: [UInt8] = []
    switch arguments.first {
    case "GET": return Sample.bulk(bodyBytes: bodyBytes)
    case "SETEX": return Sample.ok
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
    default: reply.writeSimple("OK")
    }
    return reply
  }
}
