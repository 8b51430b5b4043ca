// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import RESP
import Wording

struct Maintenance: Command {
  static let manual = Manual(
    abstract:
      "Says that Redis is stopped on purpose: failover.hasten replaces no master meanwhile.",
    discussion: """
      The mark is a key in Redis (\(MasterTracker.maintenanceKey), database 0) that all hosts see. It ends by itself.

        holdfast maintenance 10m     for ten minutes
        holdfast maintenance off     ends it
        holdfast maintenance         shows how long it lasts

      Sentinel itself is not held up: it fails over after down-after-milliseconds as always.
      """)

  let common = Common()
  let format = JSONFlag()
  @Argument(help: "How long, as 30s, 10m or 1h; or off.") var duration: String?

  static let secondsMax = 86_400
  private static let heardMicroseconds: UInt32 = 2_200_000

  func validate() throws {
    guard let duration, duration != "off" else { return }
    guard Self.seconds(duration) != nil else {
      throw UsageError("'\(duration)' is no time: say 30s, 10m or 1h, a day at most, or off")
    }
  }

  func run() throws {
    let connection = try common.connect(timeoutSeconds: Common.redisSeconds)
    _ = try connection.ask(["SELECT", "0"])
    let key = MasterTracker.maintenanceKey
    if let duration, let seconds = Self.seconds(duration) {
      _ = try connection.ask(["SET", key, "1", "EX", "\(seconds)"])
      // The next command may stop Redis: every host must have read the key from the master before.
      usleep(Self.heardMicroseconds)
      return show(Int64(seconds) * 1000)
    }
    if duration != nil { _ = try connection.ask(["DEL", key]) }
    let left = try connection.ask(["PTTL", key]).integerValue ?? -2
    show(left < 0 ? nil : left)
  }

  private func show(_ milliseconds: Int64?) {
    if format.json {
      let left = milliseconds.map { RESPValue.integer($0) } ?? .null
      return put(RESPValue.fields([("maintenance-ms", left)]).json() + "\n")
    }
    put(
      milliseconds.map { "maintenance for \(Wording.duration(milliseconds: $0))\n" }
        ?? "no maintenance\n")
  }

  /// The seconds of `30s`, `10m` or `1h`; nil where the text is no such time, or too long a one.
  static func seconds(_ text: String) -> Int? {
    guard let milliseconds = Quantity.milliseconds(text), milliseconds.isMultiple(of: 1000),
      (1...secondsMax).contains(milliseconds / 1000)
    else { return nil }
    return milliseconds / 1000
  }
}
