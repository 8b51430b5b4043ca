// SPDX-License-Identifier: Apache-2.0
import Doctor
import Glibc

/// The guard's drop-in for the unit of a node that already runs.
package struct GuardDropIn {
  /// The default name of the guard's settings file, in the same directory as `redis.conf`.
  package static let settingsName = "holdfast.yaml"

  package let text: String
  private let unit: String

  /// - Parameters:
  ///   - start: The arguments of `guard start`. None may need quoting.
  ///   - sentinels: The units of this host's sentinels.
  ///   - laterUnits: The units that start after the node. Waiting for one of them would create an
  ///     ordering cycle.
  package init(
    unit: String, program: String, start: [String], stop: [String], sentinels: [String],
    laterUnits: [String]
  ) {
    let files = "/etc/redis/redis.conf --config /etc/redis/holdfast.yaml"
    let template: String = Templates.guardDropIn
    let order = template.split(separator: "\n").first { $0.hasPrefix("After=") } ?? "After="
    let usual: [String] = order.trimmingPrefix("After=").split(separator: " ").map { String($0) }
    let earlier = (usual + sentinels).withoutDuplicates.filter { !laterUnits.contains($0) }
    self.unit = unit
    text =
      template.replacing("/usr/bin/holdfast", with: program)
      .replacing("redis-server.service.d", with: "\(unit).d")
      .replacing(order, with: "After=" + earlier.joined(separator: " "))
      .replacing("start \(files)", with: "start " + start.joined(separator: " "))
      .replacing("stop \(files)", with: "stop " + stop.joined(separator: " ")) + "\n"
  }

  /// The name of a setting that an operator has added to an earlier drop-in, and that this drop-in
  /// lacks.
  package func lostSetting(of previous: String) -> Substring? {
    let kept = text.split(separator: "\n")
    let lost = previous.split(separator: "\n").map { $0.drop(while: \.isWhitespace) }.first {
      line in
      guard line.first?.isLetter == true, !kept.contains(line) else { return false }
      if line.hasPrefix("After=") {
        return line.trimmingPrefix("After=").split(separator: " ").contains {
          !text.contains($0) && !$0.contains("sentinel")
        }
      }
      return !(line.hasPrefix("Exec") && line.contains("/holdfast"))
    }
    return lost?.prefix { $0 != "=" }
  }

  package static func path(for unit: String) -> String {
    "\(directory(for: unit))/redis-guard.conf"
  }

  private static func directory(for unit: String) -> String { "/etc/systemd/system/\(unit).d" }

  /// Whether a file from `holdfast init` is meant for the guard instead of the daemon.
  package static func isSettingsFile(_ path: String) -> Bool {
    path.hasPrefix("/etc/redis/") || path.hasPrefix("/etc/valkey/")
      || path == "/etc/\(settingsName)"
  }

  /// Returns the path of the previous file's backup, if there was a previous file.
  package func write() throws(SetupError) -> String? {
    let directory = Self.directory(for: unit)
    guard mkdir(directory, 0o755) == 0 || errno == EEXIST else {
      throw SetupError("Cannot create \(directory): \(String(cString: strerror(errno))).")
    }
    return try ConfigurationFile(Self.path(for: unit), mayReplace: true).write(text) { _ in nil }
  }
}
