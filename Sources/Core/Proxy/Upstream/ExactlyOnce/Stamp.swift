// SPDX-License-Identifier: Apache-2.0
import RESP

/// A number that Redis stores atomically with some writes. Any later master has a prefix of this
/// master's history, so its copy of the number shows whether it has those writes.
///
/// Stamps are scores in a ``StampSet``, in members that belong to one connection.
final class Stamp {
  enum Finding { case absent, present, unknown }

  let key: StampSet
  let database: Int
  /// The member that proves that ``counter`` was not deleted (see ``StampRegistry``).
  let writer: String
  let counter: String
  let number: Int64
  /// The connection that could still execute the writes; nil once Redis has answered `EXEC`.
  var sender: (runID: String, clientID: Int64)?
  /// False if the writes may have run without the stamp.
  var isTrusted = true
  var origin = WriteLedger.Origin()
  private(set) lazy var lookups = Lookups(database: database)

  init(key: StampSet, database: Int, writer: String, counter: String, number: Int64) {
    self.key = key
    (self.database, self.writer, self.counter, self.number) = (database, writer, counter, number)
  }

  var write: [UInt8] { key.add(counter, score: number) }
  var read: [UInt8] { .command(["ZMSCORE", key.name, writer, counter]) }

  /// Interprets the reply to ``read``.
  func finding(in reply: RESPValue) -> Finding {
    guard isTrusted, let scores = reply.elements, scores.count == 2, scores[0].score != nil else {
      return .unknown
    }
    if scores[1] == .null { return .absent }
    guard let score = scores[1].score else { return .unknown }
    if score < Double(number) { return .absent }
    // A later stamp does not show whether Redis rejected an envelope whose reply was lost.
    return score == Double(number) || sender == nil ? .present : .unknown
  }
}

extension RESPValue {
  var score: Double? {
    if case .double(let score) = self { score } else { text.flatMap { Double($0) } }
  }
}
