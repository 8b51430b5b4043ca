// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Proxy
import RESP
import Monitor
import Sessions
import Settings
import Systemd

// `HOLDFAST.DOCTOR` and `HOLDFAST.DRILL`.
extension Console {
  /// `HOLDFAST.DOCTOR [STOP milliseconds] [ALLOW network ...]`. The caller supplies the unit's
  /// stop timeout and allowed networks, which the daemon cannot see from inside its sandbox.
  func doctor(_ words: [String]) async -> RESPValue {
    var facts = DeploymentFacts()
    facts.look(
      at: daemon.live.current, reservedDescriptorCount: daemon.gateway.reservedDescriptorCount)
    facts = await daemon.monitor.examine(facts)
    var words = words[...]
    if words.first?.uppercased() == "STOP", let milliseconds = words.dropFirst().first {
      facts.stopMilliseconds = Int64(milliseconds)
      words = words.dropFirst(2)
    }
    let snapshot = try? await daemon.checkedSnapshot()
    facts.failingRequests = snapshot.map(Self.failingRequests) ?? []
    facts.reportedRedundancy = snapshot?.redundancy
    var problem = snapshot?.counts.connectionProblem
    // A rejected database has its own finding.
    if problem?.sinceMilliseconds == nil { problem = nil }
    facts.outage = Self.outage(daemon.monitor.status.including(problem))
    facts.troubles = daemon.currentTroubles.map {
      DeploymentFacts.Trouble(part: $0.part, text: $0.text, advice: $0.advice)
    }
    if let first = words.first {
      guard first.uppercased() == "ALLOW" else {
        return .error("ERR syntax: HOLDFAST.DOCTOR [STOP milliseconds] [ALLOW network ...]")
      }
      facts.allowedNetworks = Array(words.dropFirst())
    }
    facts.refusedDatabases = daemon.refusedDatabases.map {
      .init($0.number, reason: $0.reason)
    }
    let sessions = facts.outage == nil ? await sessionStatistics("ACTIVE", "ALL") : [:]
    facts.largestUserSessions = sessions["largest_user"]?.integerValue ?? 0
    if facts.cluster != nil, facts.outage == nil {
      let gateway = daemon.gateway
      let scan = UntaggedIndexScan(prefix: daemon.live.current.gateway.proxy.sessions.prefix)
      let isFound: Bool = await scan.run { words in try? await gateway.ask(words) }
      facts.cluster?.hasUntaggedIndexes = isFound
    }
    let clients = (try? await daemon.gateway.connections()) ?? []
    facts.unseenClients = clients.count { $0.peer?.pid == 0 }
    facts.areReplicasKnown = daemon.monitor.status.areReplicasKnown
    // The last rows are not findings: they state the pause to expect and what was inspected.
    let pause = ExpectedPause(facts).map { Self.note("pause", $0.footer) }
    let notes = [pause, Self.note("asked", Doctor.scope(facts))].compactMap { $0 }
    return .array(Doctor.examine(facts).map(Self.row) + notes)
  }

  private static func note(_ code: String, _ title: String) -> RESPValue {
    .fields([
      ("severity", .text("ok")), ("code", .text(code)), ("subject", .text("")),
      ("title", .text(title)), ("advice", .text("")), ("exit-code", .integer(0)),
    ])
  }

  private static func failingRequests(_ snapshot: Snapshot) -> [DeploymentFacts.Trouble] {
    var found = snapshot.failingRequests.map {
      DeploymentFacts.Trouble(part: "this host", text: $0.text, advice: $0.advice)
    }
    if let trouble = snapshot.trouble, let advice = snapshot.troubleAdvice {
      let text = "Redis is rejecting commands: \(trouble.text)"
      found.append(.init(part: trouble.node ?? "the master", text: text, advice: advice))
    }
    return found
  }

  /// The reply to `SESSION.STATS`, or nothing if there is no master.
  private func sessionStatistics(_ query: String...) async -> [String: RESPValue] {
    guard case .serving = daemon.monitor.status.view.state else { return [:] }
    return (try? await daemon.gateway.ask(["SESSION.STATS"] + query))?.dictionary ?? [:]
  }

  private static func outage(_ status: TrackerStatus) -> DeploymentFacts.Outage? {
    let since = status.availability.sinceMilliseconds ?? TopologyMonitor.nowMilliseconds
    let seconds = (TopologyMonitor.nowMilliseconds - since) / 1000
    switch status.view.state {
    case .serving: return nil
    case .waiting(let reason), .failoverImpossible(let reason):
      var outage = DeploymentFacts.Outage(reason: reason, seconds: seconds)
      outage.advice = status.outageAdvice
      return outage
    }
  }

  private static func row(_ finding: Finding) -> RESPValue {
    .fields([
      ("severity", .text(finding.severity.name)), ("code", .text(finding.code)),
      ("subject", .text(finding.subject)), ("title", .text(finding.title)),
      ("advice", .text(finding.advice)), ("exit-code", .count(finding.severity.exitCode)),
    ])
  }

  /// `HOLDFAST.DRILL PLANNED` starts a switchover. `DELAY` says when to, and `PAUSES` whether it
  /// would pause the master.
  func drill(_ words: [String], askedBy asker: String) async -> RESPValue {
    if daemon.live.current.cluster.isEnabled { return await switchShard(words, askedBy: asker) }
    do {
      let allowsLag: Bool?
      switch words.map({ $0.uppercased() }) {
      case ["DELAY"]: return .integer(await daemon.monitor.switchoverDelayMilliseconds())
      case ["PAUSES"]: return .integer(try await daemon.monitor.switchoverPausesMaster() ? 1 : 0)
      case ["PLANNED"]: allowsLag = nil
      case ["PLANNED", "SYNCED"]: allowsLag = false
      case ["PLANNED", "LAGGING"]: allowsLag = true
      default: return .error("ERR syntax: HOLDFAST.DRILL PLANNED [SYNCED|LAGGING]")
      }
      let sentinel = try await daemon.monitor.commandFailover(allowsLag: allowsLag)
      daemon.events.post(
        JournalEvent(
          .drillStarted, "asked sentinel \(sentinel) for a switchover, requested by \(asker)",
          fields: [("HOLDFAST_SENTINEL", "\(sentinel)"), ("HOLDFAST_ASKED_BY", asker)]))
      return .simple("OK")
    } catch {
      return .error("\(error.delay?.rawValue ?? "ERR") cannot switch over: \(error)")
    }
  }
}
