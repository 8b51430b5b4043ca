// SPDX-License-Identifier: Apache-2.0

/// The probes of each address: their results, and what has been requested. At most one probe per
/// address is in flight, so its replies arrive in order.
struct ClusterProbes {
  enum Result: Equatable {
    /// Not probed yet, or the last result no longer counts.
    case unknown
    case answered(ClusterReply)
    case failed(ProbeFailure)
  }

  struct Endpoint {
    var result = Result.unknown
    /// When the probe behind ``result`` was sent.
    var resultAt = Int64.min / 2
    /// The last answer, and the last one with a topology, with the times they were asked for.
    var lastAnswer: (reply: ClusterReply, at: Int64)?
    var lastTopology: (reply: ClusterReply, at: Int64)?
    /// Whether its last topology was that of another cluster.
    var isForeign = false
    fileprivate var loggedFailures = LoggedFailures()
    fileprivate var sentAt = Int64.min / 2
    fileprivate var topologySentAt = Int64.min / 2
    fileprivate(set) var isInFlight = false
    fileprivate var isReplyStale = false
    fileprivate var wantsProbe = false
    fileprivate var wantsNewConnection = false
    fileprivate var wantsNameCheck = false
    /// Set while a topology is wanted: the minimum time since the previous topology query.
    fileprivate var topologySpacing: Int64?
  }

  /// The minimum time between topology queries to one node while requests wait for the result.
  static let promptSpacingMilliseconds: Int64 = 120
  /// The same if nothing waits.
  static let relaxedSpacingMilliseconds: Int64 = 1000

  private var endpoints: [NodeAddress: Endpoint] = [:]

  subscript(address: NodeAddress?) -> Endpoint? { address.flatMap { endpoints[$0] } }

  func result(at address: NodeAddress?) -> Result { self[address]?.result ?? .unknown }

  func isLoading(_ member: ClusterMember) -> Bool {
    if case .failed(let failure) = result(at: member.address) { failure.isLoading } else { false }
  }

  /// The last reply with a topology from the node that currently answers at an address.
  func topologyReply(at address: NodeAddress) -> ClusterReply? {
    guard case .answered(let latest) = result(at: address),
      let reply = endpoints[address]?.lastTopology?.reply, reply.nodeID == latest.nodeID
    else { return nil }
    return reply
  }

  /// Whether a requested probe is waiting only for its minimum spacing.
  var hasPromptRequests: Bool {
    endpoints.values.contains {
      !$0.isInFlight
        && ($0.wantsProbe || $0.topologySpacing ?? .max < Self.relaxedSpacingMilliseconds)
    }
  }

  // MARK: Requests

  mutating func request(_ address: NodeAddress?) {
    guard let address else { return }
    endpoints[address, default: Endpoint()].wantsProbe = true
  }

  mutating func requestTopology(_ address: NodeAddress?, spacing: Int64) {
    guard let address else { return }
    let pending = endpoints[address]?.topologySpacing ?? .max
    endpoints[address, default: Endpoint()].topologySpacing = min(pending, spacing)
  }

  /// Asks for the topology on a new connection, which resolves a host name again.
  mutating func requestRecheck(_ address: NodeAddress, spacing: Int64 = 0) {
    requestTopology(address, spacing: spacing)
    endpoints[address]?.wantsNewConnection = true
  }

  /// Sets ``ClusterProbe/checksName`` in the next probe.
  mutating func requestNameCheck(_ address: NodeAddress) {
    endpoints[address]?.wantsNameCheck = true
  }

  /// Discards an address's result, including that of a probe in flight, and probes it again.
  mutating func invalidate(_ address: NodeAddress?) {
    guard let address, var endpoint = endpoints[address] else { return }
    (endpoint.result, endpoint.isReplyStale) = (.unknown, endpoint.isInFlight)
    endpoint.wantsProbe = true
    endpoints[address] = endpoint
  }

  /// Starts a probe if one was requested or the interval has passed.
  mutating func startIfDue(_ address: NodeAddress, interval: Int64, now: Int64) -> ClusterProbe? {
    var endpoint = endpoints[address] ?? Endpoint()
    guard !endpoint.isInFlight else { return nil }
    let withTopology = endpoint.topologySpacing.map { now - endpoint.topologySentAt >= $0 } ?? false
    let wait = endpoint.wantsProbe ? min(interval, NodeSet.probeSpacingMilliseconds) : interval
    guard withTopology || now - endpoint.sentAt >= wait else { return nil }
    (endpoint.isInFlight, endpoint.wantsProbe, endpoint.sentAt) = (true, false, now)
    if withTopology { (endpoint.topologySpacing, endpoint.topologySentAt) = (nil, now) }
    var probe = ClusterProbe(withTopology: withTopology)
    if withTopology {
      (probe.reconnects, endpoint.wantsNewConnection) = (endpoint.wantsNewConnection, false)
    }
    (probe.checksName, endpoint.wantsNameCheck) = (endpoint.wantsNameCheck, false)
    endpoints[address] = endpoint
    return probe
  }

  /// Forgets all other addresses, once their probes have ended.
  mutating func keep(only addresses: Set<NodeAddress>) {
    endpoints = endpoints.filter { $0.value.isInFlight || addresses.contains($0.key) }
  }

  // MARK: Results

  /// Ends the probe in flight. Returns false if its result does not count.
  mutating func finish(_ address: NodeAddress, _ result: Result) -> Bool {
    guard var endpoint = endpoints[address], endpoint.isInFlight else { return false }
    defer { endpoints[address] = endpoint }
    endpoint.isInFlight = false
    guard !endpoint.isReplyStale else {
      endpoint.isReplyStale = false
      if endpoint.topologySentAt == endpoint.sentAt { endpoint.topologySpacing = 0 }
      return false
    }
    (endpoint.result, endpoint.resultAt) = (result, endpoint.sentAt)
    if case .answered(let reply) = result {
      endpoint.lastAnswer = (reply, endpoint.sentAt)
      if reply.topology != nil { endpoint.lastTopology = (reply, endpoint.sentAt) }
      endpoint.loggedFailures = LoggedFailures()
    }
    return true
  }

  mutating func setForeign(_ address: NodeAddress, _ isForeign: Bool) {
    endpoints[address]?.isForeign = isForeign
  }

  /// The event to log if this failure is new since the address last answered.
  mutating func note(for failure: ProbeFailure, at address: NodeAddress) -> TrackerNote? {
    endpoints[address]?.loggedFailures.note(for: failure, at: address)
  }

  // MARK: Members

  /// What a member last said about itself; nil unless it answered its last probe.
  func identity(of member: ClusterMember) -> NodeIdentity? {
    guard let endpoint = self[member.address], !endpoint.isForeign,
      case .answered(let reply) = endpoint.result, reply.nodeID == member.id
    else { return nil }
    return reply.identity
  }

  /// Why a member's last probe did not reach it; nil if it did, or if there is no result.
  func failure(of member: ClusterMember) -> String? {
    guard member.address != nil else { return "the cluster knows no address for it" }
    switch result(at: member.address) {
    case .unknown: return nil
    case .failed(let failure): return failure.reason
    case .answered where self[member.address]?.isForeign == true:
      return "it belongs to a different cluster"
    case .answered(let reply):
      return reply.nodeID == member.id ? nil : "a different cluster node has this address now"
    }
  }
}
