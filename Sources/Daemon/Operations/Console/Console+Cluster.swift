// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Monitor
import Settings
import Systemd

extension Console {
  /// `HOLDFAST.CLUSTER SEEDS` and `HOLDFAST.CLUSTER ACCEPT node-id`. The ID ensures that the
  /// accepted cluster is the one that the operator saw.
  func cluster(_ words: [String], askedBy asker: String) async -> RESPValue {
    let isAccepting = words.count == 2 && words[0].uppercased() == "ACCEPT"
    guard isAccepting || words.map({ $0.uppercased() }) == ["SEEDS"] else {
      return .error("ERR syntax: HOLDFAST.CLUSTER SEEDS, or HOLDFAST.CLUSTER ACCEPT node-id")
    }
    guard daemon.live.current.cluster.isEnabled else {
      return .error("ERR this daemon uses no cluster; cluster.addresses is not set")
    }
    let survey: SeedSurvey
    do throws(SeedSurvey.Obstacle) {
      survey = try await daemon.monitor.surveySeeds()
    } catch {
      return .error("ERR cluster.addresses leads to no single cluster: \(error.reason)")
    }
    if isAccepting {
      guard survey.nodes.contains(where: { $0.id == words[1] }) else {
        return .error("ERR the cluster that cluster.addresses leads to has no such node")
      }
      daemon.monitor.accept(survey, askedBy: asker)
      return .simple("OK")
    }
    // A cluster that was rebuilt from the former replicas has known IDs, but is not served.
    let status = daemon.monitor.status.cluster
    let known = Set(status?.hasVerifiedMaster == false ? [] : status?.nodeIDs ?? [])
    let masters = survey.nodes.filter { !$0.slots.isEmpty }
    let addresses: [RESPValue] = masters.map { .text($0.address?.description ?? $0.id) }
    let accepted: [RESPValue] = masters.map { Self.master(id: $0.id, at: $0.address) }
    let current: [RESPValue] = (status?.rememberedMasters ?? []).map {
      Self.master(id: $0.id, at: $0.address)
    }
    return .fields([
      ("seed", .text(survey.seed.description)), ("node-id", .text(survey.reply.nodeID)),
      ("masters", .array(addresses)),
      ("in-use", .boolean(masters.allSatisfy { known.contains($0.id) })),
      ("new-masters", .array(accepted)), ("current-masters", .array(current)),
      ("current-shards-serving", .count(status?.servingShardCount ?? 0)),
    ])
  }

  private static func master(id: String, at address: NodeAddress?) -> RESPValue {
    .fields([("id", .text(id)), ("address", address.map { .text("\($0)") } ?? .null)])
  }

  /// `HOLDFAST.DRILL PLANNED master [TO replica] [LAGGING]`: starts the switchover of one shard.
  func switchShard(_ words: [String], askedBy asker: String) async -> RESPValue {
    let successor =
      words.count > 3 && words[2].uppercased() == "TO" ? NodeAddress.parse(words[3]) : nil
    let options = words.dropFirst(successor == nil ? 2 : 4).map { $0.uppercased() }
    guard words.count >= 2, words[0].uppercased() == "PLANNED",
      let master = NodeAddress.parse(words[1]), options.isEmpty || options == ["LAGGING"]
    else {
      return .error(
        "ERR syntax on a cluster: HOLDFAST.DRILL PLANNED master-host:port [TO host:port] [LAGGING]")
    }
    do {
      let replica = try await daemon.monitor.commandSwitchover(
        from: master, to: successor, allowsLag: !options.isEmpty)
      daemon.events.post(
        JournalEvent(
          .drillStarted,
          "asked replica \(replica) for a switchover from \(master), requested by \(asker)",
          fields: [("HOLDFAST_NODE", "\(replica)"), ("HOLDFAST_ASKED_BY", asker)]))
      return .simple("OK")
    } catch {
      return .error("ERR cannot switch over: \(error)")
    }
  }
}
