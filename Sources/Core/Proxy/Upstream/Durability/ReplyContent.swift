// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What the reply to a write carries. That decides whether an error may replace the reply if the
/// write cannot be confirmed.
enum ReplyContent: CaseIterable {
  /// Nothing but the outcome of the write.
  case acknowledgement
  /// The reply to a read that is held behind a write. It is always delivered.
  case read
  /// Data that the command has removed or only read, as in `LPOP` and `GETEX`. It is delivered
  /// unless the removal is probably lost, in which case Redis returns the same data again.
  case data
  /// Strings that may exist nowhere else, such as a script's result. The reply also acknowledges a
  /// write, so it is delivered only while the master that has this write stays in use.
  case dataAndAcknowledgement
  /// The new id of existing session data, without which the user could not reach that data.
  case sessionID
  /// A new session's id. An error in its place loses nothing, because the app still has the
  /// session's data.
  case newSession
  /// The result of a logout, which reports a missing confirmation as `pending`.
  case revocation

  /// Whether the reply is delivered if its command's outcome on a new master stays unknown.
  var isOnlyData: Bool { self == .data || self == .read }

  /// Whether delivering the reply unconfirmed acknowledges a write that the replicas lack.
  var acknowledgesUnconfirmed: Bool {
    self == .dataAndAcknowledgement || self == .sessionID || self == .newSession
  }

  /// The non-blocking commands whose reply is ``data`` whatever their arguments are.
  static let dataCommands: Set = [
    "GETDEL", "GETEX", "HGETDEL", "HGETEX", "LMOVE", "LMOVEM", "LMPOP", "LPOP", "RPOP", "RPOPLPUSH",
    "SPOP", "XAUTOCLAIM", "XCLAIM", "XREADGROUP", "ZMOVE", "ZMPOP", "ZPOPMAX", "ZPOPMIN",
  ]

  /// What a write's reply can carry.
  ///
  /// - Parameter index: Nil for an unknown command, such as a module's.
  init(of index: CommandIndex?, _ arguments: RequestArguments, in table: CommandTable) {
    guard let index else {
      self = .dataAndAcknowledgement
      return
    }
    let (facts, name) = (table.facts(index), table[index].name)
    if Self.dataCommands.contains(name) || facts.route == .pinned(.blocking)
      || table.replayClass(of: index, arguments: arguments) == .read
    {
      self = .data
    } else if Self.returnsOldValue(name, arguments)
      || facts.rule == .script && facts.keys == .countedAtTwo
    {
      self = .dataAndAcknowledgement
    } else {
      self = .acknowledgement
    }
  }

  init(of command: SessionCommand) {
    self =
      switch command.kind {
      case .create: .newSession
      case _ where command.isRevocation: .revocation
      default: command.answersUnconfirmed ? .sessionID : .acknowledgement
      }
  }

  static func returnsOldValue(_ name: String, _ arguments: RequestArguments) -> Bool {
    name == "GETSET"
      || name == "SET" && (3..<max(3, arguments.count)).contains { arguments.matches($0, "GET") }
  }

  /// What this particular reply carries. Numbers, statuses and nulls are not data.
  func narrowed(to reply: UnsafeRawBufferPointer) -> ReplyContent {
    guard self == .dataAndAcknowledgement else { return self }
    // No payload precedes the first string's header, so the reply need not be parsed.
    var rest = reply[...]
    while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
      if rest.first == UInt8(ascii: "=") { return self }
      if rest.first == UInt8(ascii: "$"), !rest.starts(with: "$-".utf8) { return self }
      rest = rest[(end + 1)...]
    }
    return .acknowledgement
  }
}

/// Finds out whether the reply to `EXEC` can carry data that its transaction has removed.
struct TransactionContent: Equatable {
  private var hasRead = false
  private var returnsData = false
  private var acknowledges = false

  var content: ReplyContent {
    !returnsData ? .acknowledgement : acknowledges ? .dataAndAcknowledgement : .data
  }

  /// - Parameter content: Nil for a read.
  mutating func queued(_ content: ReplyContent?) {
    guard let content else { return hasRead = true }
    // A write may remove what was read before it, as in `LRANGE` and then `LTRIM`.
    if hasRead || content != .acknowledgement { returnsData = true }
    if content != .data { acknowledges = true }
  }
}
