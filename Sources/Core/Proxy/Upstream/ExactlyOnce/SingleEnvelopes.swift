// SPDX-License-Identifier: Apache-2.0
import RESP

/// A shared link's unanswered envelopes with one write each, and the parser of their replies.
///
/// These carry the writes that cannot be batched, and all writes to a cluster, where a transaction
/// has one slot. Each is `MULTI; write; stamp; EXEC`. Many are in flight, and a refused write gets
/// the same error as without one. Writes are numbered by ``InFlightQueue/answeredCount``.
struct SingleEnvelopes {
  enum Outcome: Equatable {
    /// The write's reply is this part of `EXEC`'s.
    case executed(Range<Int>, isStamped: Bool)
    /// Redis would have given the write alone the same error.
    case refused([UInt8])
    /// The write was not executed, possibly only because of its envelope.
    case aborted(isDemoted: Bool)
    /// The replies can no longer be matched with the commands.
    case broken
  }

  private enum Step { case first, silentWriteReply, multi, writeQueued, stampQueued, exec }

  private static let header = Array("*2\r\n".utf8)
  /// What precedes the write's reply if Redis accepts the whole envelope.
  private static let acceptance = Array("+OK\r\n+QUEUED\r\n+QUEUED\r\n".utf8) + header

  private var writes: [UInt64: (stamp: Stamp, followsSilentWrite: Bool)] = [:]
  private var step = Step.first
  private var refusal: [UInt8]?
  private var isDemoted = false

  var isEmpty: Bool { writes.isEmpty }
  var stamps: [Stamp] { writes.values.map(\.stamp) }

  func stamp(of write: UInt64) -> Stamp? { writes[write]?.stamp }

  mutating func add(_ write: UInt64, _ stamp: Stamp, followsSilentWrite: Bool) {
    writes[write] = (stamp, followsSilentWrite)
  }

  mutating func remove(_ write: UInt64) {
    (writes[write], step, refusal, isDemoted) = (nil, .first, nil, false)
  }

  /// The fast path: unwraps the replies to these writes, without removing their envelopes. Returns
  /// nil unless each was stamped, and has a status or a number as its reply.
  func peekBatch(
    _ numbers: Range<UInt64>, in bytes: UnsafeRawBufferPointer, from start: Int,
    _ scanner: inout ReplyScanner
  ) -> ReplyBatch? {
    guard step == .first else { return nil }
    var batch = ReplyBatch(end: start)
    batch.stamps.reserveCapacity(numbers.count)
    for number in numbers {
      let reply = batch.end + Self.acceptance.count
      guard let stamp = stamp(of: number), bytes[batch.end...].starts(with: Self.acceptance),
        let replyEnd = scanner.endOfStatusOrNumber(in: bytes, from: reply),
        let end = scanner.endOfStatusOrNumber(in: bytes, from: replyEnd),
        bytes[replyEnd] == UInt8(ascii: ":")
      else { return nil }
      batch.replies += UnsafeRawBufferPointer(rebasing: bytes[reply..<replyEnd])
      batch.stamps.append(stamp)
      batch.end = end
    }
    return batch
  }

  /// Returns nil until the envelope's last reply.
  mutating func receive(_ reply: UnsafeRawBufferPointer, for write: UInt64) -> Outcome? {
    let (isError, isStatus) = (reply.first == UInt8(ascii: "-"), reply.first == UInt8(ascii: "+"))
    if isError, ServerReply.read(reply, isScript: false) == .notMaster { isDemoted = true }
    switch step {
    // If Redis refuses `CLIENT REPLY`, the silent write has a reply too.
    case .first where isError && writes[write]?.followsSilentWrite == true:
      step = .silentWriteReply
      return Envelope.refusesMulti(reply) ? .broken : nil
    case .silentWriteReply:
      step = .multi
      return nil
    case .first, .multi:
      step = .writeQueued
      return isStatus ? nil : .broken
    case .writeQueued:
      step = .stampQueued
      if isError { refusal = Array(reply) }
    case .stampQueued:
      step = .exec
      // At `maxmemory`, Redis before 7.4 queues nothing, not even a command that frees memory.
      if isError, refusal?.withUnsafeBytes(ServerReply.isOutOfMemory) == true { refusal = nil }
    case .exec where isError:
      return (refusal ?? Redirect(reply).map { _ in Array(reply) }).map(Outcome.refused)
        ?? .aborted(isDemoted: isDemoted)
    case .exec:
      guard reply.starts(with: Self.header),
        let stamp = Envelope.finalStamp(in: reply), stamp.offset > Self.header.count
      else { return .broken }
      return .executed(Self.header.count..<stamp.offset, isStamped: stamp.isStored)
    }
    return isStatus || isError ? nil : .broken
  }
}
