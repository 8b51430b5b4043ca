// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport

/// Makes a fake Redis misbehave, with nearly correct, wrong, malformed or missing replies.
package final class MalformedRedisReplies {
  /// The percentage of replies that are faulty.
  package var percent: Double
  /// The percentage of generated replies whose encoding is corrupted.
  private let harmPercent: Double
  private var random: SimulationRandom
  private var scanSteps = 0
  /// The kinds of faulty replies generated so far.
  package private(set) var coverage = Coverage()

  package init(_ random: inout SimulationRandom) {
    percent = random.pick([1, 5, 20, 50, 90])
    harmPercent = random.pick([0, 2, 10, 50])
    self.random = SimulationRandom(state: random.next())
  }

  /// Returns a fault for the last command in the master's log, or nil to execute it normally.
  /// `scriptReply` generates a plausible reply to a script.
  package func fault(
    for connection: FakeConnection,
    scriptReply: (_ command: [String], inout SimulationRandom) -> RESPValue? = { _, _ in nil }
  ) -> Fault? {
    let command = (connection.master.log.last ?? "").split(separator: " ").map(String.init)
    if connection.master.log.count > 1000 { connection.master.log.removeAll() }
    guard random.chance(percent) else { return nil }
    coverage.count("nonsense reply")
    if let name = command.first, ["HELLO", "INFO", "EVALSHA", "SCAN", "EXEC"].contains(name) {
      coverage.count("nonsense reply to \(name)")
    }
    if command.first == "SCAN" { return .bytes(scan(connection), isLast: false) }
    switch random.number(0...19) {
    case 0: return .dropBefore
    case 1: return .dropAfter
    case 2: return .bytes([], isLast: random.chance(50))
    case 3...6: return .error(random.errorText())
    default:
      let value =
        random.chance(20)
        ? random.oddValue()
        : command.first == "EVALSHA"
          ? scriptReply(command, &random) ?? random.oddValue() : answer(to: command, connection)
      let version: RESPVersion = random.chance(95) ? connection.version : .three
      return .bytes(
        random.encoded(value, version, harmed: harmPercent), isLast: random.chance(2))
    }
  }

  /// Sometimes returns a redirect that is wrong or malformed, whatever the command was.
  package func redirect() -> Fault? {
    guard random.chance(percent / 3) else { return nil }
    coverage.count("nonsense redirect")
    let code = random.pick(["MOVED", "MOVED", "ASK", "ASK", "TRYAGAIN", "CLUSTERDOWN"])
    let slot = random.chance(80) ? "\(random.number(0...16_383))" : "\(random.oddInteger())"
    let host = random.pick(["127.0.0.1", "127.0.0.1", "", "?", "[::1]", "other"])
    let port = random.chance(80) ? "\(random.number(7000...7003))" : "\(random.oddInteger())"
    let parts = [code, slot, "\(host):\(port)"]
    return .error(parts.prefix(random.chance(90) ? 3 : random.number(1...2)).joined(separator: " "))
  }

  /// Returns a reply of the right shape with implausible contents.
  private func answer(to command: [String], _ connection: FakeConnection) -> RESPValue {
    switch command.first ?? "" {
    case "CLIENT", "WAIT", "PUBLISH": return .integer(random.oddInteger())
    case "INFO": return .bulk(info(connection))
    case "HELLO": return hello()
    case "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE":
      let kind = random.chance(80) ? command[0].lowercased() : "unsubscribe"
      let name = random.chance(80) ? command.last ?? "" : "other"
      return .push([.text(kind), .text(name), .integer(random.integer(odd: 50))])
    case "CONFIG":
      return .map([.init(key: .text("notify-keyspace-events"), value: .bulk(random.oddText()))])
    case "EXEC": return .array((0..<random.number(0...5)).map { _ in random.oddValue() })
    default: return random.chance(50) ? .simple("OK") : .integer(random.oddInteger())
    }
  }

  private func info(_ connection: FakeConnection) -> [UInt8] {
    let lines = [
      "run_id:\(random.pick([connection.master.runID, "", "other"]))", "redis_version:7.0.15",
      "run_id", "redis_version:", ":", "role:slave", "role:master",
    ]
    let some = lines.shuffled(using: &random).prefix(random.number(0...7))
    return Array(some.joined(separator: "\n").utf8)
  }

  private func hello() -> RESPValue {
    let role = random.pick(["master", "master", "replica", "sentinel", ""])
    return .map([
      .init(key: .text("proto"), value: .integer(random.oddInteger())),
      .init(key: .text("id"), value: .integer(random.oddInteger())),
      .init(key: .text("role"), value: random.chance(80) ? .text(role) : random.oddValue()),
    ])
  }

  /// Returns a faulty `SCAN` reply. The scan ends after about 40 steps, because an endless one
  /// would only run into a timeout.
  private func scan(_ connection: FakeConnection) -> [UInt8] {
    scanSteps += 1
    let isOver = scanSteps > 40
    if isOver { scanSteps = 0 }
    let cursor = isOver ? Array("0".utf8) : random.oddText()
    let keys = (0..<random.number(0...5)).map { _ in
      random.chance(30) ? random.oddValue() : .text("session:\(random.number(0...9))")
    }
    let value = RESPValue.array([
      .bulk(cursor), random.chance(95) ? .array(keys) : random.oddValue(),
    ])
    return random.encoded(value, connection.version, harmed: harmPercent)
  }
}
