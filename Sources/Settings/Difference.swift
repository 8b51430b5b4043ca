// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Sessions

/// What new settings mean for a running daemon.
public struct SettingsChange: Sendable, Equatable {
  /// Keys that differ and can be put to work at once.
  public let live: [String]
  /// Keys that differ and need a restart.
  public let restart: [String]
  /// The new settings, but as before where a restart is needed.
  public let effective: Settings
}

extension Settings {
  /// Compares these settings, which are in force, with new ones.
  public func difference(to new: Settings) -> SettingsChange {
    // The same files may hold other keys.
    let hasOtherKeys =
      gateway.proxy.sessions.encryptionKeys != new.gateway.proxy.sessions.encryptionKeys
    let changed = KeyTable.all.filter {
      $0.text(self) != $0.text(new)
        || hasOtherKeys && $0.path == "sessions.encryptionKeyFiles"
    }
    var effective = new
    for key in changed where key.needsRestart {
      key.copy(self, &effective)
      effective.sources[key.path] = sources[key.path]
    }
    return SettingsChange(
      live: changed.filter { !$0.needsRestart }.map(\.path),
      restart: changed.filter(\.needsRestart).map(\.path), effective: effective)
  }
}
