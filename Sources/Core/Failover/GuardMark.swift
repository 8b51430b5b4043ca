// SPDX-License-Identifier: Apache-2.0

/// Shows doctor that `holdfast guard start` ran just before a node started.
///
/// The guard puts its time into the node's process title, a setting that has no other effect. A
/// mark that is much older than the process was left by a guard that has since been removed.
package enum GuardMark {
  package static let parameter = "proc-title-template"
  package static let prefix = "holdfast-guard@"
  /// The only command that a waiting guard answers on its node's port.
  package static let beaconCommand = "HOLDFAST.GUARD"
  /// The time has a fixed width, so that it can be overwritten in place.
  package static let digitCount = 10
  private static let startSecondsMax: Int64 = 120

  package static func text(at unixSeconds: UInt32) -> String {
    prefix + String(repeating: "0", count: digitCount - "\(unixSeconds)".count) + "\(unixSeconds)"
  }

  package static func isCurrent(in title: String, startedAt unixSeconds: Int64) -> Bool {
    guard let end = title.ranges(of: prefix).last?.upperBound,
      let time = Int64(title[end...].prefix(digitCount))
    else { return false }
    return unixSeconds <= time + startSecondsMax
  }
}
