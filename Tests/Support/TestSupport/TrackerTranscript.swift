// SPDX-License-Identifier: Apache-2.0
import Foundation

/// Records what a tracker does in the simulators, to show that a refactoring changes nothing.
///
/// Set `HOLDFAST_TRACKER_TRANSCRIPT` to an existing file and `SWIFT_DETERMINISTIC_HASHING=1`, run
/// the tests with `--no-parallel` before and after the change, and compare the two files.
package enum TrackerTranscript {
  private static let file = ProcessInfo.processInfo.environment["HOLDFAST_TRACKER_TRANSCRIPT"]
    .flatMap { FileHandle(forWritingAtPath: $0) }

  /// Appends one line with the actions that an event caused, which include each published view.
  package static func record(_ actions: [some Any], at now: Int64) {
    guard let file, !actions.isEmpty else { return }
    file.seekToEndOfFile()
    file.write(Data("\(now) \(actions)\n".utf8))
  }
}
