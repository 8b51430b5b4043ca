// SPDX-License-Identifier: Apache-2.0
import Settings

/// The keys whose values in the configuration file are not in effect.
struct UnappliedSettings: Sendable {
  var needReload: [String] = []
  var needRestart: [String] = []

  var warnings: [String] {
    [(needReload, "Run `holdfast reload`."), (needRestart, "Restart holdfastd.")]
      .filter { !$0.0.isEmpty }.map { keys, advice in
        let names = keys.map { Settings.newName(of: $0) ?? $0 }.joined(separator: ", ")
        return "Changes to \(names) are not in effect yet. \(advice)"
      }
  }
}
