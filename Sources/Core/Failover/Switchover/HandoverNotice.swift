// SPDX-License-Identifier: Apache-2.0

/// Tells every daemon to stop sending writes, because a handover is about to pause the master.
///
/// A command that the pause catches gets no reply before the cut-over, so its daemon could not tell
/// whether it ran. Daemons subscribe only to the sentinels, which publish each `SENTINEL SET`.
/// Renaming a command to its own name changes nothing (`sentinel.c`, `sentinelSetCommand`).
package enum HandoverNotice {
  /// The reason of the daemons' fence.
  package static let reason = "a handover is about to replace the master"
  /// How long the fence lasts if no failover follows. That is as long as the handover's pause.
  static let milliseconds: Int64 = 3000
  /// The least time between the notice and the pause, in which writes in flight finish.
  package static let drainMilliseconds: Int64 = 100

  static let arguments = ["rename-command", "holdfast-handover", "holdfast-handover"]

  package static func command(masterName: String) -> [String] {
    ["SENTINEL", "SET", masterName] + arguments
  }
}
