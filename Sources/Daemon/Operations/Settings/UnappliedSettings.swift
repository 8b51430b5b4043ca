// SPDX-License-Identifier: Apache-2.0

/// The keys whose values in the configuration file are not in effect.
struct UnappliedSettings: Sendable {
  var needReload: [String] = []
  var needRestart: [String] = []

  var warnings: [String] {
    [(needReload, "Run `holdfast reload`."), (needRestart, "Restart holdfastd.")]
      .filter { !$0.0.isEmpty }.map { keys, advice in
        "Changes to \(keys.joined(separator: ", ")) are not in effect yet. \(advice)"
      }
  }
}
