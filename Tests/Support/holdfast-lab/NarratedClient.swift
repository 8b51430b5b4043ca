// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// A client that prints each command and its reply on one line.
struct NarratedClient: Sendable {
  private static let commandWidth = 46
  private static let identifierLengthMin = 16

  let name: String
  let client: LabClient
  let terminal: Terminal

  func send(_ command: [String]) async throws -> RESPValue {
    let reply = try await client.command(command)
    show(command, reply)
    return reply
  }

  func expect(
    _ outcome: String, from command: [String], _ isExpected: (RESPValue) -> Bool
  ) async throws {
    guard isExpected(try await send(command)) else {
      throw LabError.failed("client \(name) expected \(outcome) from \(command[0])")
    }
  }

  func show(_ command: [String], _ reply: RESPValue) {
    let request = command.map(Self.abbreviated).joined(separator: " ")
    let gap = String(repeating: " ", count: max(1, Self.commandWidth - request.count))
    terminal.say("\(name)> \(request)\(gap)→ \(Self.describe(reply))")
  }

  private static func describe(_ reply: RESPValue) -> String {
    switch reply {
    case .array(let elements): "[\(elements.map(describe).joined(separator: ", "))]"
    case .integer(let number): "\(number)"
    case .error(let text): text
    default: reply.text.map(abbreviated) ?? "nil"
    }
  }

  /// Shortens session IDs, handles and lock tokens.
  private static func abbreviated(_ text: String) -> String {
    text.count >= identifierLengthMin ? "\(text.prefix(4))…" : text
  }
}
