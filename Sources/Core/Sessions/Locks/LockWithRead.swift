// SPDX-License-Identifier: Apache-2.0
import RESP

/// A `SESSION.LOCK` with the option `GET`, as two commands.
package struct LockWithRead {
  package let lock: [[UInt8]]
  package let read: [[UInt8]]
  /// Whether the read may run before the lock is granted. A wait for the lock would outdate the
  /// read.
  package let mayOverlap: Bool

  /// Returns nil if the command lacks that option.
  package init?(_ request: SessionRequest) {
    let words = request.arguments
    // Every other option has one value.
    let names = stride(from: 2, to: words.count, by: 2)
    guard let end = names.first(where: { ArgumentReader.word(words[$0]) == "GET" }) else {
      return nil
    }
    let all = words.copied
    lock = SessionRequest.wrap(Array(all[..<end]), in: request.namespace)
    read = SessionRequest.wrap(
      [bytes(SessionCommand.of(.get).name), all[1]] + all[(end + 1)...], in: request.namespace)
    let waits = names.contains {
      $0 < end && ArgumentReader.word(words[$0]) == "WAIT" && all[$0 + 1] != bytes("0")
    }
    mayOverlap = !waits
  }

  /// Adds a hint to the read's error about an unknown option, which is often one of the lock's.
  package static func explain(_ error: String) -> String {
    guard error.contains(ArgumentReader.invalidOption) else { return error }
    return "\(error); in SESSION.LOCK, GET and its options come last"
  }
}
