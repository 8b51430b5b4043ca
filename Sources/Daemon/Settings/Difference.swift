// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import Sessions

/// What new settings mean for a running daemon.
package struct SettingsChange: Sendable, Equatable {
  /// Changed keys that a reload applies.
  package let live: [String]
  /// Changed keys that need a restart.
  package let restart: [String]
  /// The new settings, except that keys that need a restart keep their old values.
  package let effective: Settings
}

extension Settings {
  /// Compares the active settings with new ones.
  package func difference(to new: Settings) -> SettingsChange {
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
