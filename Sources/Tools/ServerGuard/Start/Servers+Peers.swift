// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import RESP

extension Servers {
  /// Asks each node for its report or, if its guard is waiting, for its ``Beacon``.
  func peers(_ addresses: [NodeAddress], markAt location: MarkLocation?) async
    -> [NodeAddress: Peer]
  {
    let answers: Answers<Peer> = await Answers(of: addresses) { address in
      do {
        return .running(try await probe.link(to: address).startReport(markAt: location))
      } catch let error as ConnectionError {
        guard let beacon = await beacon(at: address, after: error.failure) else { throw error }
        return .waiting(beacon)
      }
    }
    return answers.failures.reduce(into: answers.values) { peers, failure in
      let text = answers.silence(of: failure.key)
      peers[failure.key] = failure.value.isConnectionFailure ? .silent(text) : .unreadable(text)
    }
  }

  /// Whether a failed query shows that Redis is not running at the address.
  func isStopped(_ address: NodeAddress, after failure: ProbeFailure?) async -> Bool {
    guard let failure, failure != .refused else { return failure != nil }
    return await beacon(at: address, after: failure) != nil
  }

  private func beacon(at address: NodeAddress, after failure: ProbeFailure) async -> Beacon? {
    guard case .unreachable = failure else { return nil }
    let replies = try? await beacons?.ask([[Beacon.command]], at: address)
    return replies?.first.flatMap(Beacon.init(reply:))
  }
}

extension ServerLink {
  /// In milliseconds since 1970, on the replica's clock.
  private func lastPongOfMaster() async throws -> Int64? {
    let text = try await ask([["CLUSTER", "NODES"]]).first?.text ?? ""
    let lines = text.split(separator: "\n").map { $0.split(separator: " ") }.filter { $0.count > 5 }
    let masterID = lines.first { $0[2].contains("myself") }?[3]
    return lines.first { $0[0] == masterID }.flatMap { Int64($0[5]) }
  }

  fileprivate func startReport(markAt location: MarkLocation?) async throws -> NodeReport {
    var report = try await report()
    (report.isLoading, report.hasData) = try await dataState()
    let replies = try await ask([
      ["CONFIG", "GET", GuardMark.parameter], ["INFO", "server"], ["INFO", "cluster"],
    ])
    let title = replies[0].elements?.last?.text ?? ""
    let clock = replies[1].infoField("server_time_usec").flatMap { Int64($0) } ?? 0
    let start = clock / 1_000_000 - report.identity.uptimeMilliseconds / 1000
    if title.contains(NodeFile.successorMark), GuardMark.isCurrent(in: title, startedAt: start) {
      report.markAsSuccessor()
    }
    let isCluster = replies[2].infoField("cluster_enabled") == "1"
    if isCluster, report.hasBeenLinked, let pong = try await lastPongOfMaster(), pong > 0 {
      report.masterSilence = max(.zero, .microseconds(clock) - .milliseconds(pong))
    }
    guard let location else { return report }
    let read = try await ask([
      isCluster ? ["READONLY"] : ["SELECT", "\(location.database)"], ["PEXPIRETIME", location.key],
    ])
    if read[0] == .simple("OK"), let expiry = read[1].integerValue, expiry > 0 {
      report.timeMark = expiry - StampKey.lifetimeMilliseconds
    }
    return report
  }
}
