// SPDX-License-Identifier: Apache-2.0
import Gateway
import RESP
import Settings
import Systemd

/// Applies changed settings, one reload at a time. A bad file changes nothing.
package actor Reloader {
  private let live: LiveSettings
  private let events: EventLog
  private let troubles: Troubles
  /// The name under which rejected settings appear in ``Troubles``.
  static let part = "settings"
  /// The files of passwords and certificates.
  private let files: [any WatchedFiles]
  /// The files' state at the last reload, by the key that names them.
  private var states: [String: FileSet.State]
  private let apply: @Sendable (Settings) throws -> Void

  /// `apply` gives the parts their new settings, or throws and changes nothing.
  package init(
    live: LiveSettings, events: EventLog, troubles: Troubles, files: [any WatchedFiles],
    apply: @escaping @Sendable (Settings) throws -> Void
  ) {
    self.live = live
    self.events = events
    self.troubles = troubles
    self.files = files
    states = Self.states(of: files)
    self.apply = apply
  }

  /// Reads the settings again and applies them. The reply lists the keys that were applied, the
  /// keys that need a restart, and the keys whose files of passwords or certificates have changed
  /// since the last reload. An error reply has the reason. `asker` is named in the log.
  package func reload(askedBy asker: String) -> RESPValue {
    Notify.reloading()
    var status = "configuration reloaded"
    defer { Notify.ready(status: status) }
    do {
      let change = try noting { try live.readDifference() }
      troubles.end(Self.part)
      let readAgain = try readSecretsAgain(besides: change.restart)
      try noting { try apply(change.effective) }
      live.adopt(change.effective)
      log(change, readAgain, asker)
      return .fields([
        ("changed", .array(change.live.map { .text($0) })),
        ("needs-restart", .array(change.restart.map { .text($0) })),
        ("read-again", .array(readAgain.map { .text($0) })),
      ])
    } catch {
      status = "reload failed, keeping the current settings"
      let reason = live.placed(error)
      let lines = reason.split(separator: "\n").joined(separator: "; ")
      events.post(
        JournalEvent(
          .configurationRefused,
          "reload failed, keeping the current settings: \(lines); requested by \(asker)",
          fields: [("HOLDFAST_REASON", lines), ("HOLDFAST_ASKED_BY", asker)]))
      return .error("ERR reload failed, keeping the current settings: \(lines)")
    }
  }

  /// Records an error as a lasting fault, because the daemon could not restart with these settings.
  private func noting<Result>(_ body: () throws -> Result) throws -> Result {
    do {
      return try body()
    } catch {
      let reason = live.placed(error).split(separator: "\n").joined(separator: "; ")
      troubles.begin(
        Self.part, "the configuration is invalid: \(reason)",
        advice:
          "The previous settings are still active, but a restart would fail. Fix the file, then "
          + "run `holdfast reload`."
      )
      throw error
    }
  }

  /// Reads changed files, and returns the keys whose files have changed since the last reload.
  /// Changed files are also read without a reload, a little later.
  ///
  /// - Parameter renamed: Keys that name other files after a restart: those in use may be gone.
  private func readSecretsAgain(besides renamed: [String]) throws -> [String] {
    let new = Self.states(of: files)
    for one in files {
      do {
        try one.readAgain()
      } catch  where renamed.contains(where: { $0.hasPrefix(one.key) }) {}
    }
    defer { states = new }
    return new.keys.filter { new[$0] != states[$0] }.sorted()
  }

  private static func states(of files: [any WatchedFiles]) -> [String: FileSet.State] {
    Dictionary(files.map { ($0.key, $0.files.state) }, uniquingKeysWith: { first, _ in first })
  }

  private func log(_ change: SettingsChange, _ readAgain: [String], _ asker: String) {
    func names(_ keys: [String]) -> String { keys.joined(separator: ", ") }
    let changed = change.live.isEmpty ? "no changes applied" : "applied \(names(change.live))"
    let files =
      readAgain.isEmpty ? "" : "; reread the files for \(names(readAgain))"
    let rest =
      change.restart.isEmpty
      ? "" : "; restart holdfastd to apply \(names(change.restart))"
    events.post(
      JournalEvent(
        .configurationReloaded,
        "configuration reloaded: \(changed)\(files)\(rest); requested by \(asker)",
        priority: change.restart.isEmpty ? .notice : .warning,
        fields: [
          ("HOLDFAST_ASKED_BY", asker), ("HOLDFAST_CHANGED", change.live.joined(separator: " ")),
          ("HOLDFAST_NEEDS_RESTART", change.restart.joined(separator: " ")),
          ("HOLDFAST_READ_AGAIN", readAgain.joined(separator: " ")),
        ]))
  }
}
