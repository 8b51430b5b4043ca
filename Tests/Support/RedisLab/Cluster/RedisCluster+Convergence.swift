// SPDX-License-Identifier: Apache-2.0
import RESP

extension RedisCluster {
  /// Waits until the answering nodes agree on each other's roles and slots, serve all slots, and
  /// have replicated all earlier writes.
  ///
  /// Gossip can take half a node timeout, so nodes that disagree are sent `CLUSTER MEET`.
  /// - Throws: `LabError.timeout`, with the last disagreement.
  package func waitUntilConverged() async throws {
    try await eventually("convergence of the cluster", every: 100) {
      let tables = try await self.tables()
      try await self.checkAgreement(tables, comparesSlots: true)
      try await self.checkCoverage(tables)
      for table in tables { try await self.checkReplication(of: table, among: tables) }
      return true
    }
  }

  /// Waits until the answering nodes agree on each other's roles and none is marked as failed.
  /// Unlike ``waitUntilConverged()``, this can succeed while a slot is open after a failover.
  ///
  /// A master that is reachable again stays marked for two node timeouts, and its replica can still
  /// replace it in that time (`cluster.c`, `clearNodeFailureIfNeeded`).
  package func waitUntilRolesAreStable() async throws {
    try await eventually("agreement on the nodes' roles", every: 100) {
      try await self.checkAgreement(self.tables(), comparesSlots: false)
      return true
    }
  }

  private func checkAgreement(_ tables: [NodeTable], comparesSlots: Bool) async throws {
    var problem: String?
    for observer in tables {
      let isShakingHands = observer.rows.contains { $0.flags.contains("handshake") }
      // An outdated view causes handshakes, so it is the problem to report.
      if isShakingHands { problem = problem ?? "\(observer.node) has an unfinished handshake" }
      for subject in tables where subject.node !== observer.node {
        let row = observer.rows.first { $0.id == subject.own.id }
        if let row, row.masterID == subject.own.masterID,
          !comparesSlots || row.slots == subject.own.slots
        {
          if !row.isConnected || !row.flags.isDisjoint(with: ["fail", "fail?"]) {
            problem = "\(observer.node) considers \(subject.node) down"
          }
        } else if let member = members.first(where: { $0.node === subject.node }) {
          problem =
            "\(observer.node) has an outdated view of \(subject.node): "
            + "\(row.map { "\($0)" } ?? "none") instead of \(subject.own)"
          if !isShakingHands { try await introduce(observer.node, to: member) }
        }
      }
    }
    if let problem { throw LabError.failed(problem) }
  }

  private func checkCoverage(_ tables: [NodeTable]) async throws {
    let owned = tables.flatMap(\.own.slots).reduce(0) { $0 + $1.count }
    guard owned == HashSlot.count else {
      throw LabError.failed("the answering masters own \(owned) slots")
    }
    for table in tables {
      let info = try await table.node.require(["CLUSTER", "INFO"]).text ?? ""
      guard info.contains("cluster_state:ok") else {
        throw LabError.failed("\(table.node) reports that the cluster is down")
      }
    }
  }

  /// A replica reports a working link up to a second before its master streams to it, so only a
  /// confirmed write is proof. `PUBLISH` is not replicated in a cluster.
  private func checkReplication(of master: NodeTable, among tables: [NodeTable]) async throws {
    let replicas = tables.count { $0.own.masterID == master.own.id }
    let index = master.own.slots.joined().first { !master.own.openSlots.contains($0) }
    guard replicas > 0, let slot = index.flatMap(HashSlot.init(index:)) else { return }
    let key = "{\(slot.tag)}lab:converged"
    let commands = [["SET", key, ""], ["DEL", key], ["WAIT", "\(replicas)", "500"]]
    let replies = try await LabThread.run {
      let client = try master.node.connectBlocking()
      return try commands.map { try client.command($0) }
    }
    guard replies == [.simple("OK"), .integer(1), .count(replicas)] else {
      throw LabError.failed("\(master.node) does not reach \(replicas) replicas: \(replies)")
    }
  }
}
