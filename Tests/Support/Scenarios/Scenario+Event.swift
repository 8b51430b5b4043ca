// SPDX-License-Identifier: Apache-2.0

extension Scenario {
  /// Something that happens to the first shard or to a host. No event may lose a write, and a
  /// routine one may pause writes only briefly.
  package enum Event: String, CaseIterable, Sendable {
    case crash, hostLoss
    /// The service manager restarts the master before a fast failover can begin.
    case crashAndRestart
    /// The same, but the last writes had not reached the master's disk.
    case crashAndRestartWithOlderData
    case restart, restartWithSlowLoad, stop, stopWithSlowSave, reboot, rollingReboot
    /// A failover that Holdfast did not request, as in a pod's `preStop` hook.
    case failoverThenStop
    case replicaRestart, replicaJoin, replicaStall, allReplicasStall, fullDisk
    /// One replica answers, but receives no writes.
    case replicaLag
    /// The master dies with writes that no replica has received.
    case crashDuringLag

    /// The nodes that a step applies to, by their roles when the round begins.
    package enum Target: Sendable {
      case master, replica, allReplicas
      /// The nodes and the sentinel of the host whose number is that of the round.
      case host
    }

    package enum Step: Sendable {
      /// SIGKILL, SIGTERM until the process has exited, and a start until its port is open.
      case kill, stop, start
      case freeze, thaw
      /// The host leaves or rejoins the network.
      case disconnect, reconnect
      case wait(milliseconds: Int64)
      /// Waits for much longer than writes may pause.
      case outage
      /// Later writes do not reach the disk.
      case stopPersisting
      /// Later writes do not reach the replicas.
      case stopReplicating
      /// A replica's link stops or resumes carrying data.
      case lag, catchUp
      case fillDisk, freeDisk
      /// Requests a failover from the servers, and waits until one of them names the new master.
      case failOver
      case addReplica
    }

    /// systemd's default `RestartSec`.
    private static let restartDelay = Step.wait(milliseconds: 100)
    private static let stallMilliseconds: Int64 = 3000

    /// Each of three hosts has one node of each shard. Rank 0 is a shard's first master.
    package static func rank(onHost host: Int, inShard shard: Int) -> Int { (host + 3 - shard) % 3 }

    package var target: Target {
      switch self {
      case .hostLoss, .reboot, .rollingReboot: .host
      case .replicaRestart, .replicaStall, .replicaLag: .replica
      case .allReplicasStall: .allReplicas
      default: .master
      }
    }

    package var steps: [Step] {
      switch self {
      case .crash: [.kill]
      case .hostLoss: [.disconnect]
      case .crashAndRestart: [.kill, Self.restartDelay, .start]
      case .crashAndRestartWithOlderData:
        [.stopPersisting, .wait(milliseconds: 1500), .kill, Self.restartDelay, .start]
      case .restart, .restartWithSlowLoad, .replicaRestart:
        [.stop, .wait(milliseconds: 30), .start]
      case .stop, .stopWithSlowSave: [.stop]
      case .reboot, .rollingReboot:
        [.stop, .wait(milliseconds: 300), .disconnect, .outage, .reconnect, .start]
      case .failoverThenStop: [.failOver, .stop]
      case .replicaJoin: [.addReplica, .outage]
      case .replicaStall: [.freeze, .outage, .thaw]
      case .allReplicasStall: [.freeze, .wait(milliseconds: Self.stallMilliseconds), .thaw]
      case .replicaLag: [.lag, .outage, .catchUp]
      case .fullDisk: [.fillDisk, .outage, .freeDisk]
      case .crashDuringLag: [.stopReplicating, .wait(milliseconds: 800), .kill]
      }
    }

    /// Whether loading the first shard's data takes as long as an outage.
    package var loadsSlowly: Bool {
      [.restartWithSlowLoad, .failoverThenStop, .replicaRestart, .replicaJoin].contains(self)
    }
    /// The same for the snapshot at shutdown.
    package var savesSlowly: Bool { self == .stopWithSlowSave }
    /// False for a double fault, after which fast failover may leave the decision to the servers.
    var isRoutine: Bool { self != .crashDuringLag }
    /// Whether only the guard can shorten the pause. The host lab tests those events with it.
    func needsGuard(in mode: Mode) -> Bool {
      self == .stopWithSlowSave || self == .rollingReboot && mode == .cluster
    }
    /// For how long no replica can confirm a write.
    var unavoidablePauseMilliseconds: Int64 {
      self == .allReplicasStall ? Self.stallMilliseconds : 0
    }

    /// The faults that the event amounts to.
    func rounds(shardCount: Int) -> [[Fault]] {
      func fault(_ kind: Fault.Kind, on shard: Int = 0) -> Fault {
        Fault(kind: kind, shard: shard, index: 0, delayMilliseconds: 0, durationMilliseconds: .max)
      }
      let otherShards = (1..<shardCount).map { fault(.killReplica, on: $0) }
      switch self {
      case .hostLoss: return [[fault(.silenceMaster)] + otherShards]
      case .reboot: return [[fault(.killMaster)] + otherShards]
      case .rollingReboot:
        return Array(repeating: (0..<shardCount).map { fault(.killMaster, on: $0) }, count: 3)
      case .stopWithSlowSave: return [[fault(.silenceMaster)]]
      case .replicaRestart, .replicaJoin, .replicaStall, .allReplicasStall, .replicaLag:
        return [[fault(.lagReplica)]]
      case .crashDuringLag: return [[fault(.lagReplica), fault(.killMaster)]]
      default: return [[fault(.killMaster)]]
      }
    }
  }
}
