// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Generates replies from sentinels and nodes that have the right shape but some invalid fields.
package struct MalformedSentinelReplies {
  package var random: SimulationRandom
  /// The percentage of fields that are invalid.
  package var odd: Double
  package let masterName: String
  package let sentinels: [NodeAddress]
  package let nodes: [NodeAddress]
  /// Addresses that belong to no known node.
  package var strangers = ["10.0.0.9", "::1", "name", "10.0.1.1"].map {
    NodeAddress(host: $0, port: 1)
  }

  package init(
    _ random: SimulationRandom, odd: Double, masterName: String, sentinels: [NodeAddress],
    nodes: [NodeAddress]
  ) {
    self.random = random
    self.odd = odd
    self.masterName = masterName
    self.sentinels = sentinels
    self.nodes = nodes
  }

  /// Returns the replies to a poll of a sentinel, as the daemon would parse them.
  package mutating func pollReplies() -> [RESPValue] {
    let master = random.chance(80) ? nodes[0] : address()
    var replies = [
      RESPValue.text("id-\(random.number(1...4))"), masterRecord(random.integer(odd: odd)),
      addressReply(master),
    ]
    if random.chance(60) {
      // The lists are read only together with the reply to `INFO`.
      let info = RESPValue.text("sentinel_tilt:\(random.chance(10) ? 1 : 0)\r\n")
      replies += [list { $0.peer() }, list { $0.replica() }, info]
    }
    if random.chance(odd / 2) { replies[random.number(0...replies.count - 1)] = random.oddValue() }
    if random.chance(odd / 4) { replies.removeLast(random.number(0...replies.count)) }
    return replies.compactMap { random.roundTripped($0) }
  }

  /// Returns the replies to a probe of a node, as the daemon would parse them.
  package mutating func probeReplies(of address: NodeAddress) -> [RESPValue] {
    let runID = random.chance(85) ? "run-\(address.host)" : "run-\(random.number(0...3))"
    let server = RESPValue.text("run_id:\(runID)\r\nredis_version:7.0.15\r\n")
    var replies = [server, .text(replicationInfo())]
    if random.chance(odd / 2) { replies[random.number(0...1)] = random.oddValue() }
    return replies.compactMap { random.roundTripped($0) }
  }

  package mutating func replicationInfo() -> String {
    let histories = ["h1", "h2", ""]
    let master = address()
    var lines = [
      "role:\(random.pick(["master", "master", "slave", "slave", ""]))",
      "master_host:\(master.host)", "master_port:\(master.port)",
      "master_link_status:\(random.pick(["up", "down", ""]))",
      "slave0:ip=10.0.0.2,port=6379,state=\(random.pick(["online", "wait_bgsave"])),offset=1,lag=0",
      "master_replid:\(random.pick(histories))", "master_replid2:\(random.pick(histories))",
    ]
    for name in ["master_repl_offset", "slave_repl_offset", "second_repl_offset"] {
      lines.append("\(name):\(random.integer(odd: max(odd, 20)))")
    }
    if random.chance(odd) { lines.remove(at: random.number(0...lines.count - 1)) }
    return lines.shuffled(using: &random).joined(separator: "\r\n")
  }

  package mutating func address() -> NodeAddress {
    random.chance(90) ? random.pick(nodes) : random.pick(strangers)
  }

  /// Returns the fields as a map or a flat array. Some may be invalid, missing or extra.
  package mutating func fields(_ fields: [(String, [UInt8])]) -> RESPValue {
    var pairs = fields.map { name, value in
      RESPValue.Pair(
        key: .text(name), value: .bulk(random.chance(odd) ? random.oddText() : value))
    }
    if random.chance(odd) { pairs.remove(at: random.number(0...pairs.count - 1)) }
    if random.chance(odd) { pairs.append(.init(key: random.oddValue(), value: random.oddValue())) }
    return random.chance(50)
      ? .map(pairs) : .array(pairs.flatMap { [$0.key, $0.value] })
  }

  package mutating func number() -> [UInt8] { Array("\(random.integer(odd: odd))".utf8) }

  package mutating func flags() -> [UInt8] {
    let words = [
      "master", "slave", "s_down", "o_down", "disconnected", "failover_in_progress", "promoted",
      "force_failover", "reconf_sent", "",
    ]
    return Array(
      words.shuffled(using: &random).prefix(random.number(0...3)).joined(separator: ",").utf8)
  }

  package mutating func masterRecord(_ epoch: Int64) -> RESPValue {
    let states = [
      "none", "wait_start", "select_slave", "send_slaveof_noone", "wait_promotion",
      "reconf_slaves", "update_config",
    ]
    return fields([
      ("name", Array(masterName.utf8)), ("config-epoch", Array("\(epoch)".utf8)),
      ("flags", flags()), ("failover-state", Array(random.pick(states).utf8)),
      ("quorum", number()), ("num-other-sentinels", number()),
      ("down-after-milliseconds", number()), ("failover-timeout", number()),
    ])
  }

  package mutating func addressReply(_ address: NodeAddress) -> RESPValue {
    .array([
      .bulk(random.chance(odd / 4) ? random.oddText() : Array(address.host.utf8)),
      .bulk(random.chance(odd / 4) ? random.oddText() : Array("\(address.port)".utf8)),
    ])
  }

  package mutating func list(_ element: (inout Self) -> RESPValue) -> RESPValue {
    let count = random.chance(3) ? 200 : random.number(0...4)
    return .array((0..<count).map { _ in element(&self) })
  }

  package mutating func peer() -> RESPValue {
    let address = random.chance(70) ? random.pick(sentinels) : self.address()
    return fields([
      ("ip", Array(address.host.utf8)), ("port", Array("\(address.port)".utf8)),
      ("runid", Array("id-\(random.number(1...6))".utf8)), ("flags", flags()),
    ])
  }

  package mutating func replica() -> RESPValue {
    let address = self.address()
    return fields([
      ("ip", Array(address.host.utf8)), ("port", Array("\(address.port)".utf8)), ("flags", flags()),
      ("slave-priority", number()), ("master-link-status", Array(random.pick(["ok", "err"]).utf8)),
      ("slave-repl-offset", number()),
    ])
  }

  private static let names = [
    "+sdown", "-sdown", "+odown", "-odown", "+try-failover", "+elected-leader", "+selected-slave",
    "+failover-state-select-slave", "+failover-state-send-slaveof-noone",
    "+failover-state-wait-promotion", "+failover-state-reconf-slaves", "+failover-state-wait-start",
    "+failover-state-", "+promoted-slave", "+switch-master", "+config-update-from", "+failover-end",
    "+failover-end-for-timeout", "-failover-abort-no-good-slave", "-failover-abort-not-elected",
    "-failover-abort-", "+convert-to-slave", "+reboot", "+reset-master", "+monitor", "-monitor",
    "+tilt", "-tilt", "+sentinel", "+slave", "+fix-slave-config", "+slave-reconf-sent",
    "+new-epoch",
    "+vote-for-leader", "+role-change", "-role-change", "+set", "+", "-", "", "x",
    "__sentinel__:hello",
  ]

  /// Returns the name and payload of a Sentinel event about a master.
  package mutating func announcement(of address: NodeAddress) -> (name: String, payload: String) {
    let node = self.address()
    let master = random.chance(80) ? address : self.address()
    let name = random.chance(90) ? masterName : "other"
    var payload = "master \(name) \(master.host) \(master.port)"
    switch random.number(0...3) {
    case 0: payload = "\(name) \(master.host) \(master.port) \(node.host) \(node.port)"
    case 1:
      payload =
        "slave \(node) \(node.host) \(node.port) @ \(name) \(master.host) \(master.port)"
    default: break
    }
    if random.chance(odd) {
      var words = payload.split(separator: " ").map { Array($0.utf8) }
      words[random.number(0...words.count - 1)] = random.oddText()
      if random.chance(30) { words.removeLast(random.number(0...words.count)) }
      payload = words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
    }
    return (random.pick(Self.names), payload)
  }
}
