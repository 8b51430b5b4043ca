// SPDX-License-Identifier: Apache-2.0
import RESP

// The commands of `durability.exactlyOnce`.
extension FakeConnection {
  /// The database that stands in for the stamps' sorted set.
  package static let stamps = -1

  /// Replaces the scripts that store stamps or hide them with the commands that they run.
  static func withoutStampScripts(_ command: [String]) -> [String] {
    if command.count > 4, command[0] == "EVAL_RO", command[3].hasPrefix("holdfast:stamps") {
      return Array(command[4...])
    }
    let isScript =
      command.count == 6 && command[0] == "EVAL" && command[3].hasPrefix("holdfast:stamps")
    return isScript ? ["ZADD"] + command[3...] : command
  }

  /// Returns false for any other command.
  func executeForStamps(_ command: [String]) -> Bool {
    guard
      command.dropFirst().first?.hasPrefix("holdfast:stamps") == true
        || command == ["EVAL_RO", "return 1", "0"]
    else { return false }
    if command[0] == "ZADD" {
      master.store.values[Self.stamps, default: [:]][command[3]] = command[2]
      master.commands?.advanceOffset()
    }
    let scores = command[2...].map {
      master.store.values[Self.stamps]?[$0].map { RESPValue.text($0) } ?? .null
    }
    outbox.write(command[0] == "ZMSCORE" ? .array(scores) : .integer(1), version)
    return true
  }
}
