// SPDX-License-Identifier: Apache-2.0

import Failover
import NIOCore
import Platform
import RESP

extension TopologyMonitor {
  /// Sends `SENTINEL FAILOVER` to one sentinel after another until one accepts it. Returns their
  /// reasons if none does, or why a switchover would lose data now.
  ///
  /// Only the leader knows about a failover, and two leaders may promote two nodes. So all hosts
  /// use the same order, and stop after a sentinel that may have started one.
  package func commandFailover() async -> Result<NodeAddress, FailoverRefusal> {
    guard case .sentinels(_, let name) = configuration.mode else {
      return .failure(
        FailoverRefusal(reason: "there are no sentinels because redis.address is set"))
    }
    if let reason = await switchoverObstacle(masterName: name) {
      return .failure(FailoverRefusal(reason: reason))
    }
    var reasons: [String] = []
    for sentinel in status.sentinelsToCommand {
      var dialer = Dialer(sentinel: sentinel.address, .operators, configuration, group)
      let connection: RESPConnection
      do throws(ConnectionError) {
        connection = try await dialer.open()
      } catch {
        reasons.append("\(sentinel.address): \(error.failure.reason)")
        continue
      }
      defer { connection.close() }
      do throws(ConnectionError) {
        let sentAt = Self.nowMilliseconds
        let replies = try await connection.ask(
          [["SENTINEL", "FAILOVER", name]], timeoutMilliseconds: Self.askMilliseconds)
        guard case .error(let text)? = replies.first else {
          inbox.post(.failoverAccepted(by: sentinel.address, sentAt: sentAt))
          return .success(sentinel.address)
        }
        reasons.append("\(sentinel.address): \(text)")
        if text.contains("INPROG") {
          reasons = ["\(sentinel.address) reports that a failover is already in progress"]
          break
        }
      } catch {
        reasons = [
          "\(sentinel.address) did not reply to SENTINEL FAILOVER: \(error.failure.reason)"
        ]
        break
      }
    }
    return .failure(
      FailoverRefusal(
        reason: reasons.isEmpty ? "no sentinel is reachable" : reasons.joined(separator: "; ")))
  }

  /// How long to wait before ``commandFailover()`` for the shortest pause. Asynchronous writes
  /// resume at the promotion, so they gain nothing.
  package func switchoverDelayMilliseconds() async -> Int64 {
    let start = Self.nowMilliseconds
    guard case .sentinels(_, let name) = configuration.mode, configuration.areWritesReplicated(),
      let leader = status.sentinelsToCommand.first,
      await switchoverObstacle(masterName: name) == nil
    else { return 0 }
    let replicas = await replicas(listedBy: leader.address, masterName: name)
    return SwitchoverTiming.delayMilliseconds(
      replicas: replicas, checkMilliseconds: Self.nowMilliseconds - start)
  }

  private func replicas(listedBy sentinel: NodeAddress, masterName: String) async -> [ReplicaRecord]
  {
    let dialer = Dialer(sentinel: sentinel, .operators, configuration, group)
    let answer = try? await ask(dialer, [["SENTINEL", "REPLICAS", masterName]])
    return ReplicaRecord.all(answer?.replies.first?.elements ?? [])
  }

  /// Reads the sentinels' lists again, because the tracker's copies can be 20 s old. A server that
  /// does not answer does not block the switchover.
  private func switchoverObstacle(masterName: String) async -> String? {
    let status = status
    for sentinel in status.sentinels where sentinel.isReachable && !sentinel.isStranger {
      let replicas = await replicas(listedBy: sentinel.address, masterName: masterName)
      if let problem = SwitchoverChecks.roleProblem(at: sentinel.address, replicas: replicas) {
        return problem
      }
    }
    guard let master = status.view.address else { return nil }
    let promotable = status.replicas.filter(\.isPromotable).map(\.address)
    if let problem = await clockProblem(among: promotable, master) { return problem }
    return await linkProblem(masterName: masterName)
  }

  private func linkProblem(masterName: String) async -> String? {
    guard configuration.areWritesReplicated(), let leader = status.sentinelsToCommand.first else {
      return nil
    }
    let listed: [ReplicaRecord] = await replicas(listedBy: leader.address, masterName: masterName)
    for replica in listed where replica.priority > 0 && !replica.flags.contains(.subjectivelyDown) {
      guard let node = await identity(of: replica.address), !node.isMaster else { continue }
      var problem = SwitchoverChecks.linkProblem(
        of: replica, linkStatus: node.isLinkedToMaster ? "up" : "down")
      if problem == nil, let address = status.view.address, node.master != address,
        let master = await identity(of: address)
      {
        problem = SwitchoverChecks.chainProblem(
          of: node, at: replica.address, among: listed, master: (address, master))
      }
      if let problem { return problem }
    }
    return nil
  }

  private func identity(of node: NodeAddress) async -> NodeIdentity? {
    let dialer = Dialer(node: node, .operators, configuration, group)
    let commands = NodeIdentity.handshake + NodeIdentity.commands(withMaintenance: false)
    return try? await NodeIdentity(replies: ask(dialer, commands).replies)
  }

  /// Describes the first replica whose clock differs from the master's.
  func clockProblem(among replicas: [NodeAddress], _ master: NodeAddress) async -> String? {
    guard let masterClock = await clock(of: master) else { return nil }
    for replica in replicas {
      guard let clock = await clock(of: replica),
        let problem = SwitchoverChecks.clockProblem(of: replica, clock, master: masterClock)
      else { continue }
      return problem
    }
    return nil
  }

  private func clock(of node: NodeAddress) async -> ClockOffset? {
    let asked = HostClock.wallMilliseconds
    let answer = try? await ask(Dialer(node: node, .operators, configuration, group), [["TIME"]])
    guard let time = answer?.replies.first?.elements?.compactMap(\.integerValue), time.count == 2,
      (0..<1 << 43).contains(time[0]), (0..<1_000_000).contains(time[1])
    else { return nil }
    return ClockOffset(
      server: time[0] * 1000 + time[1] / 1000, asked: asked, answered: HostClock.wallMilliseconds)
  }
}

/// Why no sentinel began a failover.
package struct FailoverRefusal: Error, Sendable {
  /// The sentinels' replies.
  package let reason: String
}
