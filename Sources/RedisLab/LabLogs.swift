// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// The logs of the processes that a test ran, for the case that it fails: their folder is gone by
/// then.
package final class LabLogs: Sendable {
  /// The running test's collector; nil if logs are not collected.
  @TaskLocal package static var current: LabLogs?

  private let kept = Mutex<[(name: String, text: String)]>([])

  /// Nothing is kept yet.
  package init() {}

  /// Each process' name and log, in the order of their ends.
  package var all: [(name: String, text: String)] { kept.withLock { $0 } }

  /// Takes a process' log over, where a test wants to know; once the file is gone, nothing.
  static func keep(_ name: String, _ file: String) {
    guard let current, let text = readFile(file), !text.isEmpty else { return }
    current.kept.withLock { $0.append((name, text)) }
  }
}
