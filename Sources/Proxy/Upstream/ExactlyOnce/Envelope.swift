// SPDX-License-Identifier: Apache-2.0
import RESP

/// A transaction that carries a ``Stamp``, and the parser of the replies that it adds.
///
/// On a shared link, it is `lead; MULTI; stamp; commands; EXEC`. The elements of `EXEC`'s reply
/// then look like the commands' own replies. An app's transaction gets the stamp before its `EXEC`.
/// Commands are numbered by ``InFlightQueue/answeredCount``.
struct Envelope {
  enum Event: Equatable {
    /// Redis refused to queue the stamp, so the transaction executes nothing.
    case stampRefused(isTransient: Bool)
    /// The commands ran without their stamp.
    case stampFailed
    /// Nothing was executed.
    case aborted
    /// The replies can no longer be matched with the commands.
    case broken
  }

  private enum Step: Equatable {
    case lead(before: UInt64)
    /// `CLIENT REPLY` was refused, so the lead has a reply.
    case leadReply
    case multi, stampQueued
    case queued(UInt64)
    case header, stampResult, results, aborted
  }

  /// A write without a reply. Redis flushes its sockets in the reverse order of their first output
  /// (`networking.c`, `putClientInPendingWriteQueue`), so the replicas now come after this
  /// connection, and a crash rarely loses the reply to a write that survives.
  static let lead = [UInt8].command(["CLIENT", "REPLY", "SKIP"]) + Stamp.refresh
  static let opening = lead + .command(["MULTI"])
  static let closing = [UInt8].command(["EXEC"])

  let stamp: Stamp
  let commands: Range<UInt64>
  let isAppTransaction: Bool
  /// The commands that Redis refused to queue.
  private(set) var refused: Set<UInt64> = []
  private(set) var isStampQueued = false
  private(set) var isDemoted = false
  private var step: Step

  init(_ stamp: Stamp, around commands: Range<UInt64>) {
    (self.stamp, self.commands, isAppTransaction) = (stamp, commands, false)
    step = .lead(before: commands.lowerBound)
  }

  /// - Parameter multi: The number of `MULTI`, or nil if an earlier flush sent it.
  init(_ stamp: Stamp, multi: UInt64?, exec: UInt64) {
    (self.stamp, commands, isAppTransaction) = (stamp, exec..<exec + 1, true)
    step = multi.map { .lead(before: $0) } ?? .stampQueued
  }

  var isAborted: Bool { step == .aborted }

  /// Whether the next line belongs to the envelope, rather than to the reply that is due.
  mutating func claimsLine(startingWith byte: UInt8, due: UInt64) -> Bool {
    if case .lead(let command) = step, due == command, byte != UInt8(ascii: "-") { endLead() }
    switch step {
    case .lead(let command): return due == command
    case .leadReply: return true
    case .multi, .stampQueued, .queued, .header, .stampResult: return due == commands.lowerBound
    case .results, .aborted: return false
    }
  }

  mutating func receive(_ line: UnsafeRawBufferPointer) -> Event? {
    let (isError, isStatus) = (line.first == UInt8(ascii: "-"), line.first == UInt8(ascii: "+"))
    if isError, ServerReply.read(line, isScript: false) == .notMaster { isDemoted = true }
    switch step {
    case .lead:
      step = .leadReply
      // If `MULTI` was refused instead, the commands have run outside a transaction.
      let text = String(decoding: line, as: UTF8.self).lowercased()
      return text.utf8.firstRange(of: "'multi'".utf8) == nil ? nil : .broken
    case .leadReply: endLead()
    case .multi:
      step = .stampQueued
      return isStatus ? nil : .broken
    case .stampQueued:
      (step, isStampQueued) = (isAppTransaction ? .results : .queued(commands.lowerBound), isStatus)
      if isError { return .stampRefused(isTransient: ServerReply.isTransient(line)) }
      return isStatus ? nil : isAppTransaction ? .stampFailed : .broken
    case .queued(let command):
      if isError { refused.insert(command) }
      step = command + 1 < commands.upperBound ? .queued(command + 1) : .header
      return isStatus || isError ? nil : .broken
    case .header where line.starts(with: "-EXECABORT".utf8):
      if refused.isEmpty || !isStampQueued { refused = Set(commands) }
      step = .aborted
      return .aborted
    case .header:
      step = .stampResult
      return line.elementsEqual("*\(commands.count + 1)\r\n".utf8) ? nil : .broken
    case .stampResult:
      step = .results
      return line.first == UInt8(ascii: ":") ? nil : isError ? .stampFailed : .broken
    case .results, .aborted: return .broken
    }
    return nil
  }

  private mutating func endLead() { step = isAppTransaction ? .stampQueued : .multi }

  /// Removes the stamp's result, which is the last line, from the reply to an app's `EXEC`. Returns
  /// nil if the transaction was not executed.
  static func withoutStamp(_ reply: UnsafeRawBufferPointer) -> (reply: [UInt8], isStamped: Bool)? {
    let lineEnd = UInt8(ascii: "\n")
    guard reply.first == UInt8(ascii: "*"), let headerEnd = reply.firstIndex(of: lineEnd),
      let count = Int(String(decoding: reply[1..<headerEnd].dropLast(), as: UTF8.self)), count > 0,
      let end = reply.dropLast().lastIndex(of: lineEnd)
    else { return nil }
    var bytes: [UInt8] = []
    bytes.writeArrayHeader(count - 1)
    bytes += UnsafeRawBufferPointer(rebasing: reply[headerEnd + 1..<end + 1])
    return (bytes, reply[end + 1] == UInt8(ascii: ":"))
  }
}
