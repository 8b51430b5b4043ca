// SPDX-License-Identifier: Apache-2.0

/// The faults that affected one group of keys during some period.
struct Situation {
  /// The faults of the rounds that overlap the period.
  var faults: [Scenario.Fault] = []
  /// The fewest nodes that one of the group's shards has left, counting only nodes that stay dead.
  var liveNodes: Int
  /// Whether a Redis node of one of those shards stays dead.
  var hasDeadNode = false

  var isCalm: Bool { faults.isEmpty }
  var hasMaster: Bool { liveNodes > 0 }
  var hasReplica: Bool { liveNodes > 1 }

  /// Whether a replica stops that another fault may have just promoted.
  var mayStopNewMaster: Bool {
    has { $0.losesMaster || $0 == .switchover } && has { $0.impairsReplica && $0.stopsNode }
  }
  /// A brief silence or partition ends before any server marks the master as down.
  var mayLoseMaster: Bool {
    mayStopNewMaster
      || faults.contains {
        $0.kind == .killMaster || $0.kind.losesMaster && $0.durationMilliseconds ?? .max > 300
      }
  }
  var mayBreakConnections: Bool { has(\.breaksConnections) || mayStopNewMaster }

  func has(_ kind: Scenario.Fault.Kind) -> Bool { faults.contains { $0.kind == kind } }
  func has(_ isMatch: (Scenario.Fault.Kind) -> Bool) -> Bool {
    faults.contains { isMatch($0.kind) }
  }
}

extension ScenarioRun {
  func situation(of exchange: AppExchange) -> Situation {
    situation(of: exchange.command.group, during: exchange.sent...(exchange.answered ?? .max))
  }

  func situation(of group: Int?, inRound index: Int) -> Situation {
    situation(of: group, during: rounds[index].start + 1...rounds[index].start + 1)
  }

  /// - Parameter group: Nil for commands without keys, which can go to any shard.
  func situation(of group: Int?, during period: ClosedRange<Int64>) -> Situation {
    var situation = Situation(liveNodes: 1 + scenario.settings.replicas)
    var shards = group.map { [$0] } ?? Array(0..<scenario.shardCount)
    var roundCount = 0
    for (round, faults) in zip(rounds, scenario.rounds) where round.start <= period.upperBound {
      roundCount += 1
      let migration = faults.first { $0.kind == .openSlot && $0.shard == group }
      if let migration { shards.append(migration.targetShard) }
      if round.end >= period.lowerBound {
        situation.faults += faults.filter {
          $0.kind == .openSlot ? $0.shard == group ?? $0.shard : shards.contains($0.shard)
        }
      } else if let migration {
        shards = [migration.targetShard]
      }
    }
    let fewest = shards.map { scenario.liveNodes(of: $0, after: roundCount) }.min() ?? 0
    situation.hasDeadNode = fewest < situation.liveNodes
    situation.liveNodes = fewest
    return situation
  }
}
