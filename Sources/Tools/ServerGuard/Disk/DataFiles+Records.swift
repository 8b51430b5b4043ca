// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform

// What one run of the guard leaves for the next one, in the data directory.
extension DataFiles {
  /// An empty file that is written before a stop. Its modification time identifies the next
  /// snapshot as the one saved at shutdown.
  var stopRecordPath: String { node.inDataDirectory("holdfast-stopping-\(node.port)") }

  private var startRecordPath: String { node.inDataDirectory("holdfast-starting-\(node.port)") }

  /// If this fails, the next start is treated like one after a crash.
  func recordStop() {
    forgetStop()
    _ = createFile(stopRecordPath, [], mode: 0o600)
  }

  func forgetStop() { unlink(stopRecordPath) }

  /// If this fails, the guard recognizes only the damage that it can see.
  func recordStart(after failures: StartRecord?) {
    forgetStop()
    forgetStart()
    let record = StartRecord(
      at: HostClock.wallMilliseconds, fingerprint: fingerprint, after: failures)
    _ = createFile(startRecordPath, Array(record.text.utf8), mode: 0o600)
  }

  func forgetStart() { unlink(startRecordPath) }

  /// The failed starts that precede a run of the guard that begins now.
  var failedStarts: StartRecord? {
    let now = HostClock.wallMilliseconds
    return (try? NodeFile.lines(of: startRecordPath).first).flatMap(StartRecord.init(text:))?
      .failures(at: now, fingerprint: fingerprint, bootedAt: now - HostClock.uptimeMilliseconds)
  }
}
