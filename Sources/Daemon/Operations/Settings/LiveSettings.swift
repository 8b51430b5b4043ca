// SPDX-License-Identifier: Apache-2.0
import RESP
import Settings
import Synchronization

/// The active settings, and the files, variables and flags that they come from.
package final class LiveSettings: Sendable {
  let file: String?
  let environment: [String: String]
  let flags: [(key: String, value: String)]
  private let inForce: Mutex<Settings>
  /// The last comparison with the file, and the state of the file before it was read.
  private let compared: Mutex<(state: FileSet.State, result: UnappliedSettings)?>

  /// Reads the settings for the first time; the error lists all problems.
  package init(
    file: String?, environment: [String: String], flags: [(key: String, value: String)]
  ) throws {
    self.file = file
    self.environment = environment
    self.flags = flags
    compared = Mutex(file.map { (FileSet([$0]).state, UnappliedSettings()) })
    inForce = Mutex(try Settings.load(file: file, environment: environment, flags: flags))
  }

  /// The active settings.
  package var current: Settings { inForce.withLock { $0 } }

  /// Reads the settings again and returns what would change. The active settings do not change.
  func readDifference() throws -> SettingsChange { current.difference(to: try read()) }

  /// Reads the file, the environment and the flags again.
  private func read() throws -> Settings {
    try Settings.load(file: file, environment: environment, flags: flags)
  }

  /// The error's text. If it begins with a key, the key's source is prepended.
  package func placed(_ error: any Error) -> String {
    let text = "\(error)"
    let key = text.prefix { $0 != ":" }
    let places = (try? read())?.lines ?? []
    // An error about a whole section uses one of the section's keys.
    let named =
      places.first { $0.key == key }
      ?? places.first {
        $0.key.hasPrefix("\(key).") && $0.source != "default"
      }
    // The name of a flag or a default adds nothing to the key's.
    guard let source = named?.source, source != "default", !source.hasPrefix("flag ") else {
      return text
    }
    return "\(source): \(text)"
  }

  func adopt(_ settings: Settings) {
    inForce.withLock { $0 = settings }
    compared.withLock { $0 = nil }
  }

  /// Reads the file only if it has changed. An invalid file is reported by the next reload.
  var unapplied: UnappliedSettings {
    guard let file else { return UnappliedSettings() }
    return compared.withLock { compared in
      let state = FileSet([file]).state
      if let compared, compared.state == state { return compared.result }
      let change = try? readDifference()
      let result = UnappliedSettings(
        needReload: change?.live ?? [], needRestart: change?.restart ?? [])
      compared = (state, result)
      return result
    }
  }

  /// `HOLDFAST.CONFIG`: each key's active value, and the value after a reload or restart if the
  /// file has changed and is valid.
  var answer: RESPValue {
    let current = current.lines
    let next = (try? read())?.lines ?? current
    return .array(
      zip(current, next).map { line, next in
        let isChanged = line.value != next.value
        let text = { (value: String?) in value.map { RESPValue.text($0) } ?? .null }
        return .fields([
          ("key", .text(line.key)), ("value", text(line.value)), ("source", .text(line.source)),
          ("advanced", .boolean(line.isAdvanced)), ("next", text(isChanged ? next.value : nil)),
          ("next-after", text(isChanged ? line.needsRestart ? "restart" : "reload" : nil)),
        ])
      })
  }
}
