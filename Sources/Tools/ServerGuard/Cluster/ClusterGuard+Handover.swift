// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor

// A guard's use of ``ShardHandover``.
extension ClusterGuard {
  /// Lets daemons finish with the old master, which redirects the writes that it had paused.
  private static let drainTime = Duration.milliseconds(600)

  func handOver(until deadline: ContinuousClock.Instant) async throws -> Attempt {
    // Simultaneous elections can split the votes, and would choose the same host.
    let lock = try await HostLock(timeout: ContinuousClock.now.duration(to: deadline) / 2)
    defer { lock?.release() }
    guard let saved = try file.savedTable(usesTLS: usesTLS), let own = saved.myself,
      !own.slots.isEmpty
    else { return .done("The node is not a master with slots.") }
    var local = self
    if let address = own.address {
      let endpoints = file.localEndpoints(usesTLS: usesTLS)
      let direct = await nodes.bypassingDNS(for: address, through: endpoints) {
        local.nodes = $0
        return try await local.table(at: address).myself?.id == own.id
      }
      local.nodes = direct ?? nodes
    }
    let survey = ClusterSurvey(own: own, saved: saved, tables: await local.tables(knownTo: saved))
    return try await local.handOver(survey, until: deadline)
  }

  private func handOver(_ survey: ClusterSurvey, until deadline: ContinuousClock.Instant)
    async throws -> Attempt
  {
    guard let address = survey.ownAddress else { throw GuardError("the node's address is unknown") }
    let own = await nodes.reports(of: [address])
    if await nodes.isStopped(address, after: own.failures[address]) {
      return .done("The node is not running.")
    }
    guard own[address] != nil else { return own.attempt(without: address) }
    guard survey.hasMajority else { throw GuardError("no majority of the masters answers") }
    guard !survey.successors.isEmpty else { throw GuardError("no replica can be promoted") }
    var successors = survey.successors
    while true {
      let site = ShardHandover.Site(
        master: address, successors: successors.map { [$0] }, nodeLinks: ServerLinks(nodes.probe))
      let handover: ShardHandover
      let requestCount: Int?
      do {
        handover = try await ShardHandover(site, purpose: .nodeStop)
        requestCount = await handover.voteRequestCount()
        try await handover.start()
      } catch {
        if error.isFinal { throw error }
        return .waiting("\(error)")
      }
      let successor = handover.successor.address
      if try await waitForReplacement(survey, until: min(deadline, .now + Self.failoverTime)) {
        try await Task.sleep(for: Self.drainTime)
        return .done("Handed over the master role to \(successor).")
      }
      // A replica that has recently started an election accepts the command, but cannot start
      // another. Try the next replica only if this one has requested no votes. Otherwise the voters
      // would refuse the next replica, which could then not retry for a while either.
      successors.removeAll { $0 == successor }
      guard !successors.isEmpty, .now < deadline, let requestCount,
        await handover.voteRequestCount() == requestCount
      else {
        return .waiting("not all nodes report replica \(successor) as the new master")
      }
    }
  }
}
