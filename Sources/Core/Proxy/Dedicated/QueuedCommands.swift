// SPDX-License-Identifier: Apache-2.0

/// The commands of an open transaction, so that it can restart on another connection.
final class QueuedCommands {
  private static let bytesMax = 256 << 10

  /// A position is nil once the client has the command's `QUEUED` from an earlier connection.
  private var commands: [(position: UInt64?, bytes: [UInt8])] = []
  private var byteCount = 0
  /// The position of the first command that was not kept, because of its size or an error.
  private var firstMissing = UInt64.max
  var needsStamp = false
  var wasWatched = false
  /// The last `EXEC` that may have run. It is judged before another is sent.
  var attempt: WriteAttempt?

  func append(_ command: UnsafeRawBufferPointer, at position: UInt64?) {
    byteCount += command.count
    if let position, byteCount > Self.bytesMax { return omit(at: position) }
    commands.append((position, Array(command)))
  }

  func omit(at position: UInt64) { firstMissing = min(firstMissing, position) }

  func hasAll(before position: UInt64) -> Bool { position <= firstMissing }

  func removeAll(from position: UInt64) {
    commands.removeAll { $0.position.map { $0 >= position } ?? false }
  }

  var all: [[UInt8]] { commands.map(\.bytes) }
}
