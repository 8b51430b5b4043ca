// SPDX-License-Identifier: Apache-2.0
import RESP

/// A transaction that carries a ``Stamp``, and the parser of the replies that it adds.
///
/// On a shared link, it is `MULTI; stamp; commands; EXEC`, after ``StampSet/silentWrite``. The
/// elements of `EXEC`'s reply then look like the commands' own replies. An app's transaction gets
/// the stamp before its `EXEC`.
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
    case silentWrite(before: UInt64)
    /// `CLIENT REPLY` was refused, so the silent write has a reply.
    case silentWriteReply
    case multi, stampQueued
    case queued(UInt64)
    case header, stampResult, results, aborted
  }

  static let opening = [UInt8].command(["MULTI"])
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
    step = .silentWrite(before: commands.lowerBound)
  }

  /// - Parameter multi: The number of `MULTI`, or nil if an earlier flush sent it.
  init(_ stamp: Stamp, multi: UInt64?, exec: UInt64) {
    (self.stamp, commands, isAppTransaction) = (stamp, exec..<exec + 1, true)
    step = multi.map { .silentWrite(before: $0) } ?? .stampQueued
  }

  var isAborted: Bool { step == .aborted }

  /// Whether the next line belongs to the envelope, rather than to the reply that is due.
  mutating func claimsLine(startingWith byte: UInt8, due: UInt64) -> Bool {
    if case .silentWrite(let command) = step, due == command, byte != UInt8(ascii: "-") {
      endSilentWrite()
    }
    switch step {
    case .silentWrite(let command): return due == command
    case .silentWriteReply: return true
    case .multi, .stampQueued, .queued, .header, .stampResult: return due == commands.lowerBound
    case .results, .aborted: return false
    }
  }

  mutating func receive(_ line: UnsafeRawBufferPointer) -> Event? {
    let (isError, isStatus) = (line.first == UInt8(ascii: "-"), line.first == UInt8(ascii: "+"))
    if isError, ServerReply.read(line, isScript: false) == .notMaster { isDemoted = true }
    switch step {
    case .silentWrite:
      step = .silentWriteReply
      return Self.refusesMulti(line) ? .broken : nil
    case .silentWriteReply: endSilentWrite()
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

  /// Whether an error is about `MULTI`, so that the commands run outside a transaction.
  static func refusesMulti(_ error: UnsafeRawBufferPointer) -> Bool {
    String(decoding: error, as: UTF8.self).lowercased().utf8.firstRange(of: "'multi'".utf8) != nil
  }

  private mutating func endSilentWrite() { step = isAppTransaction ? .stampQueued : .multi }

  /// Finds the result of a transaction's final stamp, which is the last line of `EXEC`'s reply.
  @inline(__always) static func finalStamp(in reply: UnsafeRawBufferPointer)
    -> (offset: Int, isStored: Bool)?
  {
    guard let end = reply.dropLast().lastIndex(of: UInt8(ascii: "\n")) else { return nil }
    return (end + 1, reply[end + 1] == UInt8(ascii: ":"))
  }

  /// Removes the stamp's result from the reply to an app's `EXEC`. Returns nil if the transaction
  /// was not executed.
  static func withoutStamp(_ reply: UnsafeRawBufferPointer) -> (reply: [UInt8], isStamped: Bool)? {
    let lineEnd = UInt8(ascii: "\n")
    guard reply.first == UInt8(ascii: "*"), let headerEnd = reply.firstIndex(of: lineEnd),
      let count = Int(String(decoding: reply[1..<headerEnd].dropLast(), as: UTF8.self)), count > 0,
      let stamp = finalStamp(in: reply)
    else { return nil }
    var bytes: [UInt8] = []
    bytes.writeArrayHeader(count - 1)
    bytes += UnsafeRawBufferPointer(rebasing: reply[headerEnd + 1..<stamp.offset])
    return (bytes, stamp.isStored)
  }
}
