// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// Prints each outcome when it is first reached. `run` compares the lines with `outcomes.txt`.
enum Outcomes {
  // An array: a set's hashing differs between runs, and the fuzzer would see that as coverage.
  private static let seen = Mutex<[String]>([])

  static func reach(_ outcome: String) {
    seen.withLock { seen in
      guard !seen.contains(outcome) else { return }
      seen.append(outcome)
      print(outcome)
      fflush(nil)
    }
  }

  /// Leaves out the byte that some messages quote.
  static func reach(_ error: ProtocolError?, in scanner: String) {
    guard let error else { return }
    let reason = error.message.utf8.dropFirst("Protocol error: ".utf8.count)
      .prefix { $0 != UInt8(ascii: "'") }
    let isCut = reason.last == UInt8(ascii: " ")
    reach("\(scanner): \(String(decoding: reason.dropLast(isCut ? 1 : 0), as: UTF8.self))")
  }
}
