// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command and what its app received. Times are in milliseconds.
struct AppExchange: Sendable, CustomStringConvertible {
  /// What the app may conclude about the command.
  enum Effect { case executed, notExecuted, unknown }

  /// The pseudo error code for a connection that closed before the reply.
  static let closed = "(closed)"

  let command: AppCommand
  /// The token of the first command in its pipeline.
  let pipeline: Int
  let sent: Int64
  private(set) var answered: Int64?
  private(set) var replies: [RESPValue] = []
  /// The first error, and the position of the reply that has it.
  private(set) var error: (code: String, text: String, position: Int)?
  private(set) var effect = Effect.unknown

  init(_ command: AppCommand, pipeline: Int, sent: Int64) {
    self.command = command
    self.pipeline = pipeline
    self.sent = sent
  }

  var kind: AppCommand.Kind { command.kind }
  var waited: Int64 { (answered ?? sent) - sent }
  var succeeded: Bool { effect == .executed }

  /// Whether a page's command was refused because of its session, which `PageOracle` judges.
  var isRefusedPage: Bool { kind.isOfPage && ["NOSESSION", "LOCKBUSY"].contains(error?.code) }

  /// The token in the reply to a read or a pop.
  var receivedToken: Int? {
    guard succeeded, let reply = replies.last else { return nil }
    return (reply.elements?.last ?? reply).text.flatMap { Int($0) }
  }

  /// The integer that ends the reply: a counter's value, a fencing number or a count.
  var receivedNumber: Int? {
    guard let reply = replies.last, case .integer(let number) = reply.elements?.last ?? reply
    else { return nil }
    return Int(number)
  }

  mutating func receive(_ reply: RESPValue, at now: Int64) {
    var failure: (code: String, text: String, position: Int)?
    for case .error(let text) in [reply] + (reply.elements ?? []) where failure == nil {
      failure = (String(text.prefix { $0 != " " }), text, replies.count)
    }
    error = error ?? failure
    replies.append(reply)
    guard replies.count == command.replyCount else { return }
    answered = now
    switch failure?.code {
    case nil: effect = .executed
    case "UNCERTAIN", "UNREPLICATED": effect = .unknown
    default: effect = .notExecuted
    }
  }

  mutating func close(at now: Int64) {
    error = error ?? (Self.closed, Self.closed, replies.count)
    answered = now
  }

  var description: String {
    let result = error.map { "\($0.text.prefix(160))" } ?? (answered == nil ? "no reply" : "ok")
    return "\(kind) \(command.token) on \(command.key), sent at \(sent), \(waited) ms: \(result)"
  }
}
