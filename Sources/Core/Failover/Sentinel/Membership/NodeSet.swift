// SPDX-License-Identifier: Apache-2.0

/// What is known about the Redis node at one address.
struct NodeRecord {
  enum Result: Equatable {
    case unknown
    case identified(NodeIdentity)
    case failed(ProbeFailure)
  }

  /// A stale probe was sent before a stall, so its reply does not count.
  fileprivate enum Probe { case idle, inFlight, stale }
  fileprivate enum Request: Comparable { case none, soon, immediately }

  fileprivate(set) var result = Result.unknown
  /// When the probe that produced the result was started.
  fileprivate(set) var checkedAt: Int64 = .min
  /// How long that probe took.
  fileprivate(set) var roundTripMilliseconds: Int64 = .max
  /// The process that answered last, and the latest time at which it can have started.
  fileprivate(set) var process: (runID: String, startedBy: Int64, isLoggedForeign: Bool)?
  /// When the first of its consecutive unanswered probes was started.
  fileprivate(set) var silentSince: Int64?
  fileprivate var probe = Probe.idle
  fileprivate var request = Request.none
  fileprivate var probedAt: Int64?
  fileprivate var loggedFailures = LoggedFailures()

  var identity: NodeIdentity? {
    if case .identified(let identity) = result { identity } else { nil }
  }
}

/// The Redis nodes that are probed, and their last replies. Each has at most one probe in flight.
struct NodeSet {
  private static let countMax = 64
  /// Keeps the reports of a flapping connection from causing a storm of probes.
  static let probeSpacingMilliseconds: Int64 = 20

  private var records: [NodeAddress: NodeRecord] = [:]

  subscript(address: NodeAddress) -> NodeRecord? { records[address] }

  var sortedAddresses: [NodeAddress] {
    records.keys.sorted { ($0.host, $0.port) < ($1.host, $1.port) }
  }

  var isAnyInMaintenance: Bool { records.values.contains { $0.identity?.maintenance == .marked } }

  var isAnySilent: Bool { records.values.contains { $0.silentSince != nil } }

  var mayHaveDetachedReplica: Bool {
    records.values.contains { $0.identity.map { !$0.isMaster || $0.isStandalone } ?? false }
  }

  func result(of address: NodeAddress) -> NodeRecord.Result { records[address]?.result ?? .unknown }

  /// The node's identity, if it comes from a probe that was started at or after `since`.
  func identity(of address: NodeAddress, since: Int64) -> NodeIdentity? {
    records[address].flatMap { $0.checkedAt >= since ? $0.identity : nil }
  }

  /// Whether the node's host refuses connections, which means that its process is gone.
  func isRefusing(_ address: NodeAddress) -> Bool { result(of: address) == .failed(.refused) }

  mutating func requestProbe(_ address: NodeAddress, urgently: Bool = false) {
    guard records[address] != nil || records.count < Self.countMax else { return }
    let request = max(records[address]?.request ?? .none, urgently ? .immediately : .soon)
    records[address, default: NodeRecord()].request = request
  }

  /// - Parameter interval: The time between regular probes. If nil, the node is forgotten once no
  ///   probe is requested or in flight.
  mutating func probeIfDue(
    _ address: NodeAddress, interval: Int64?, isForeign: @autoclosure () -> Bool = false,
    _ now: Int64,
    _ effects: inout Effects
  ) {
    guard var node = records[address], node.probe == .idle else { return }
    if node.request != .immediately, let probedAt = node.probedAt {
      guard let wait = node.request == .soon ? Self.probeSpacingMilliseconds : interval else {
        return records[address] = nil
      }
      guard now - probedAt >= wait else { return }
    }
    (node.probe, node.request, node.probedAt) = (.inFlight, .none, now)
    records[address] = node
    effects.append(.probe(address, isForeign: isForeign()))
  }

  /// Returns the updated record, or nil if the result does not count.
  ///
  /// - Parameter isFirstMaster: Whether the daemon is waiting for this node to start serving. Its
  ///   failures are logged here, because no view reports them yet.
  mutating func probed(
    _ address: NodeAddress, _ result: NodeRecord.Result, isFirstMaster: Bool = false, _ now: Int64,
    _ effects: inout Effects
  ) -> NodeRecord? {
    guard var node = records[address] else { return nil }
    defer { records[address] = node }
    let isStale = node.probe == .stale
    node.probe = .idle
    if isStale {
      node.request = .immediately
      return nil
    }
    switch result {
    // A busy node is alive, so its last reply stays valid.
    case .failed(.busy) where node.identity != nil: return nil
    case .failed(let failure):
      if isFirstMaster || failure.isMisconfiguration,
        let note = node.loggedFailures.note(for: failure, at: address)
      {
        effects.log(note)
      }
    case .unknown, .identified: node.loggedFailures = LoggedFailures()
    }
    (node.result, node.checkedAt) = (result, node.probedAt ?? now)
    node.roundTripMilliseconds = now - node.checkedAt
    switch result {
    case .failed(.timedOut), .failed(.unreachable):
      node.silentSince = node.silentSince ?? node.checkedAt
    case .failed, .identified, .unknown: node.silentSince = nil
    }
    if let identity = node.identity, identity.runID != node.process?.runID {
      node.process = (identity.runID, now - identity.uptimeMilliseconds, false)
    }
    return node
  }

  /// Discards all identities and the replies in flight, and probes those nodes again.
  mutating func stalled() {
    for (address, var node) in records {
      if node.probe == .inFlight { node.probe = .stale }
      node.silentSince = nil
      if node.identity != nil { (node.result, node.request) = (.unknown, max(node.request, .soon)) }
      records[address] = node
    }
  }

  /// Logs each foreign process once. The loss of a master in use is logged with the view.
  mutating func logForeignNodes(_ input: TrackerInput, _ effects: inout Effects) {
    for case let address? in [input.candidate?.claim.address, input.generation?.address] {
      guard records[address]?.process?.isLoggedForeign == false,
        let reason = input.whyForeign(address)
      else { continue }
      records[address]?.process?.isLoggedForeign = true
      if input.view.isServing, input.view.address == address { continue }
      effects.log(.staleMasterRefused(address, reason: reason))
    }
  }
}

/// The failures that were logged since a node last answered. A node that alternates between two
/// failures produces two log lines, not one for each probe.
struct LoggedFailures {
  private static let countMax = 16
  private var failures: Set<ProbeFailure> = []

  /// Returns the event to log if the failure is new.
  mutating func note(for failure: ProbeFailure, at node: NodeAddress) -> TrackerNote? {
    guard failures.count < Self.countMax, failures.insert(failure).inserted else { return nil }
    return switch failure {
    case .authentication(let text): .authenticationFailed(node, isSentinel: false, message: text)
    case .tls(let text): .tlsFailed(node, isSentinel: false, message: text)
    case .refused, .unreachable, .timedOut, .busy, .malformed:
      .masterUnreachableFromHere(node, reason: failure.reason)
    }
  }
}

extension ProbeFailure {
  fileprivate var isMisconfiguration: Bool {
    switch self {
    case .authentication, .tls: true
    case .refused, .unreachable, .timedOut, .busy, .malformed: false
    }
  }
}
