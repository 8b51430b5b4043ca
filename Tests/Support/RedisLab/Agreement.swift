// SPDX-License-Identifier: Apache-2.0
import RESP

extension Topology {
  /// Waits until all answering nodes and sentinels agree: there is one master, all other nodes are
  /// its connected replicas, and all sentinels are connected to each other.
  ///
  /// Sentinel's timers are shortened meanwhile, unless ``TopologyOptions/keepsSentinelTimers`` is
  /// set.
  /// - Throws: `LabError.timeout`, with the last disagreement.
  package func waitUntilAgreed(timeoutMilliseconds: Int = 90_000) async throws {
    let timers = options.keepsSentinelTimers ? nil : ConvergenceTimers(self)
    do {
      try await eventually(
        "all nodes and sentinels to agree", within: timeoutMilliseconds, every: 100
      ) {
        try await timers?.update()
        try await self.checkAgreement()
        return true
      }
    } catch {
      await timers?.restore()
      throw error
    }
    await timers?.restore()
  }

  private func checkAgreement() async throws {
    let master = try await currentMaster()
    try await checkNodes(under: master)
    for sentinel in sentinels where sentinel.isAnswering {
      try await check(sentinel, master: master)
    }
  }

  private func checkNodes(under master: Node) async throws {
    let offset = try await advance(master)
    for node in nodes where node.isAnswering && node !== master {
      let role = try await role(of: node)
      guard role.count > 4, role[2].integerValue == Int64(master.port),
        role[3].text == "connected", role[4].integerValue ?? 0 >= offset
      else { throw LabError.failed("\(node) under \(master) at \(offset) says \(role)") }
    }
  }

  /// Replicates a command that changes no data, and returns the replication offset after it.
  ///
  /// A replica reports "connected" up to a second before the master streams to it. If its first
  /// acknowledgment arrives before the master notices that the RDB child has exited, the master
  /// waits for the next one (`replication.c`, `repl_start_cmd_stream_on_ack`). A replica promoted
  /// in that second would lack all writes since the snapshot.
  private func advance(_ master: Node) async throws -> Int64 {
    let published = try await master.query(["PUBLISH", "lab:agreement", ""])
    let role = try await role(of: master)
    guard case .integer = published, role.count > 1, role[0].text == "master",
      let offset = role[1].integerValue
    else { throw LabError.failed("\(master) says \(published) and \(role)") }
    return offset
  }

  private func check(_ sentinel: Node, master: Node) async throws {
    guard try await self.master(by: sentinel) === master else {
      throw LabError.failed("\(sentinel) does not name \(master)")
    }
    // The only flag of a healthy instance is its role.
    let entries = try await [
      list(sentinel, "SENTINELS"), list(sentinel, "REPLICAS"),
      [sentinel.query(["SENTINEL", "MASTER", options.masterName])],
    ].joined()
    var seen: Set<Int> = []
    for entry in entries {
      guard let fields = entry.dictionary, let port = fields["port"]?.integerValue else {
        throw LabError.failed("\(sentinel) says \(entry)")
      }
      seen.insert(Int(port))
      // Nodes that were stopped need not agree.
      guard let other = node(port: Int(port)), other.isAnswering else { continue }
      // Valkey 9 keeps a sentinel's `master_down` flag from the former master.
      let flags = (fields["flags"]?.text ?? "").split(separator: ",").filter { $0 != "master_down" }
        .joined(separator: ",")
      let link = fields["master-link-status"]?.text ?? "ok"
      guard ["master", "slave", "sentinel"].contains(flags), link == "ok" else {
        throw LabError.failed("\(sentinel) sees \(other) as \(flags), link \(link)")
      }
    }
    let expected = (nodes + sentinels).filter { $0.isAnswering && $0 !== sentinel }
    if let missing = expected.first(where: { !seen.contains($0.port) }) {
      throw LabError.failed("\(sentinel) does not know \(missing)")
    }
  }

  private func list(_ sentinel: Node, _ what: String) async throws -> [RESPValue] {
    try await sentinel.query(["SENTINEL", what, options.masterName]).elements ?? []
  }
}
