// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Failover
import Glibc
import RESP
import Wording

struct Maintenance: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Suspend fast failover for a while.",
    discussion: """
      Sets the key \(MasterTracker.maintenanceKey) in database 0. It suspends failover.fastFailover \
      on all hosts until it expires. Sentinel still fails over after down-after-milliseconds, \
      and a master that restarts with older data is still replaced.

        holdfast maintenance 10m    suspend fast failover for ten minutes
        holdfast maintenance off    end maintenance now
        holdfast maintenance        show the remaining time
      """)

  static let secondsMax = 86_400
  private static let propagationMicroseconds: UInt32 = 2_200_000

  @Argument(help: "A duration such as 30s, 10m or 1h, or 'off'.") var duration: String?
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    guard let duration, duration != "off", Self.seconds(duration) == nil else { return }
    throw ValidationError(
      "'\(duration)' is not a valid duration. Use 30s, 10m or 1h (at most 1d), or 'off'.")
  }

  func run() throws {
    let connection = try common.connect(timeoutSeconds: Common.redisSeconds)
    _ = try connection.ask(["SELECT", "0"])
    let key = MasterTracker.maintenanceKey
    if let duration, let seconds = Self.seconds(duration) {
      _ = try connection.ask(["SET", key, "1", "EX", "\(seconds)"])
      // The user's next command may stop Redis, so every host needs time to read the key.
      usleep(Self.propagationMicroseconds)
      return show(Int64(seconds) * 1000)
    }
    if duration != nil { _ = try connection.ask(["DEL", key]) }
    let left = try connection.ask(["PTTL", key]).integerValue ?? -2
    show(left < 0 ? nil : left)
  }

  private func show(_ milliseconds: Int64?) {
    let left = milliseconds.map { Wording.duration(milliseconds: $0) }
    format.print(
      .fields([("maintenance-ms", milliseconds.map { RESPValue.integer($0) } ?? .null)]),
      or: left.map { "Maintenance is on: fast failover is suspended for \($0).\n" }
        ?? "Maintenance is off.\n")
  }

  /// Parses a duration such as `10m`. Returns nil if it is malformed or out of range.
  static func seconds(_ text: String) -> Int? {
    guard let milliseconds = Quantity.milliseconds(text), milliseconds.isMultiple(of: 1000),
      (1...secondsMax).contains(milliseconds / 1000)
    else { return nil }
    return milliseconds / 1000
  }
}
