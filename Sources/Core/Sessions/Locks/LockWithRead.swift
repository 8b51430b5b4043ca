// SPDX-License-Identifier: Apache-2.0
import RESP

/// A `SESSION.LOCK` with the option `GET` or `OPEN`, as two commands.
package struct LockWithRead: Sendable {
  package let lock: [[UInt8]]
  package let read: [[UInt8]]
  /// Whether the option is `OPEN`: see ``SessionOpening``.
  package let opens: Bool
  package let waitMilliseconds: Int64
  /// The whole command, with an option `WAIT` that can be replaced.
  package let arguments: [[UInt8]]
  private let unlock: [[UInt8]]

  /// Returns nil if the command lacks both options.
  package init?(_ request: SessionRequest) {
    let words = request.arguments
    // Every other option has one value.
    let names = stride(from: 2, to: words.count, by: 2).map { ($0, ArgumentReader.word(words[$0])) }
    guard let (end, option) = names.first(where: { $1 == "GET" || $1 == "OPEN" }) else {
      return nil
    }
    let (all, namespace) = (words.copied, request.namespace)
    let wait = names.first { $0 < end && $1 == "WAIT" }?.0
    let rest = all[(end + 1)...]
    opens = option == "OPEN"
    // The lock table reports an invalid wait.
    waitMilliseconds = wait.flatMap { Int64(String(decoding: all[$0 + 1], as: UTF8.self)) } ?? 0
    let ownWait = opens && wait == nil ? [bytes("WAIT"), bytes(0)] : []
    let lacksReason = !(end..<words.count).contains { ArgumentReader.word(words[$0]) == "REASON" }
    let reason = opens && lacksReason ? [bytes("REASON")] : []
    let get = [bytes(SessionCommand.of(.get).name), all[1]]
    lock = SessionRequest.wrap(all[..<end] + ownWait, in: namespace)
    read = SessionRequest.wrap(get + rest + reason, in: namespace)
    arguments = lock + all[end...]
    unlock = SessionRequest.wrap([bytes(SessionCommand.of(.unlock).name), all[1]], in: namespace)
  }

  func unlocking(_ token: [UInt8]) -> [[UInt8]] { unlock + [token, bytes("NOWAIT")] }

  /// Adds a hint to the read's error about an unknown option, which is often one of the lock's.
  package static func explain(_ error: String) -> String {
    guard error.contains(ArgumentReader.invalidOption) else { return error }
    return "\(error); in SESSION.LOCK, GET and its options come last"
  }
}
