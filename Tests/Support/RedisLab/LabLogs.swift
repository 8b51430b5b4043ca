// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// Collects the logs of a test's processes. Their directories are already removed by the time a
/// failure is reported.
package final class LabLogs: Sendable {
  /// The running test's collector; nil if logs are not collected.
  @TaskLocal package static var current: LabLogs?

  private let kept = Mutex<[(name: String, text: String)]>([])

  package init() {}

  /// Each process's name and log, in the order in which they were stopped.
  package var all: [(name: String, text: String)] { kept.withLock { $0 } }

  /// Saves a process's log in the current collector. Does nothing if there is no collector, or if
  /// the file is missing or empty.
  static func keep(_ name: String, _ file: String) {
    guard let current, let text = readFile(file), !text.isEmpty else { return }
    current.kept.withLock { $0.append((name, text)) }
  }
}
