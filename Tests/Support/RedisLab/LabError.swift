// SPDX-License-Identifier: Apache-2.0
import Glibc

/// An error in the lab.
package enum LabError: Error, Equatable, Sendable, CustomStringConvertible {
  /// A wait timed out. The text says what was awaited.
  case timeout(String)
  /// The peer closed or reset the connection.
  case closed(String)
  /// A system call failed.
  case system(call: String, errno: Int32)
  /// Any other failure, with its message.
  case failed(String)

  package var description: String {
    switch self {
    case .timeout(let what): "timed out: \(what)"
    case .closed(let what): "connection closed: \(what)"
    case .system(let call, let number): "\(call): \(String(cString: strerror(number)))"
    case .failed(let what): what
    }
  }

  /// Returns an error for this thread's current `errno`.
  static func last(_ call: String) -> LabError { .system(call: call, errno: errno) }
}
