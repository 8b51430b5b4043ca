// SPDX-License-Identifier: Apache-2.0

/// A set of hash slots.
package typealias SlotSet = RangeSet<Int>

extension RangeSet where Bound == Int {
  static var allSlots: SlotSet { SlotSet(0..<SlotMap.slotCount) }

  /// The number of slots.
  package var slotCount: Int { ranges.reduce(0) { $0 + $1.count } }

  /// The slots as Redis prints them, such as `0-5460 7000`.
  package var slotList: String {
    ranges.map { $0.count == 1 ? "\($0.lowerBound)" : "\($0.lowerBound)-\($0.upperBound - 1)" }
      .joined(separator: " ")
  }
}

/// One line of `CLUSTER NODES`: a node as the reporting node sees it.
package struct ClusterNode: Sendable, Equatable {
  package var id: String
  /// Nil if the reporting node knows no address.
  package var address: NodeAddress?
  /// The name from `cluster-announce-hostname`.
  package var hostname: String?
  package var isMyself = false
  package var isMaster = false
  /// For a replica, its master's id.
  package var masterID: String?
  /// The config epoch. A replica's line has that of its master.
  package var epoch: UInt64 = 0
  package var slots = SlotSet()
  /// Slots that are being migrated or imported. Only a node's own line has them.
  package var openSlots = SlotSet()
  /// The ID of the node that each slot is being migrated to. Only a node's own line has them.
  package var migrationTargets: [Int: String] = [:]
  /// `fail`: a majority of the masters has lost the node.
  package var isFailed = false
  /// `fail?`: the reporting node has lost it.
  package var isSuspected = false
  /// False with `cluster-replica-no-failover yes`.
  package var allowsFailover = true
  /// Whether the reporting node has a cluster bus connection to it.
  package var isConnected = true
  /// When the reporting node last received a pong from it, by that node's clock. Nil if the time
  /// comes from a third node's gossip, which has whole seconds (`clusterProcessGossipSection`).
  package var pongMilliseconds: Int64?

  package init(id: String, address: NodeAddress?) {
    self.id = id
    self.address = address
  }
}

/// A reply to `CLUSTER NODES`.
package struct ClusterNodeTable: Sendable, Equatable {
  /// The largest number of nodes that is tracked.
  package static let nodesMax = 2048
  /// Each election adds one, so a larger epoch is bogus and would outrank every real failover.
  private static let epochMax = UInt64(UInt32.max)

  /// All nodes except those in a handshake, whose ids are temporary.
  package var nodes: [ClusterNode]

  package init(nodes: [ClusterNode]) { self.nodes = nodes }

  /// Parses a reply. Returns nil if any line is malformed, because a partial table would look as if
  /// nodes had left the cluster.
  ///
  /// - Parameter origin: The address that was queried. A node that has never met another one does
  ///   not know its own IP address.
  package init?(_ text: String, from origin: NodeAddress, usesTLS: Bool) {
    nodes = []
    var ids: Set<String> = []
    for line in text.utf8.split(whereSeparator: { $0 == 0x0a || $0 == 0x0d }) {
      let fields = line.split(separator: 0x20).map { String(decoding: $0, as: UTF8.self) }
      guard fields.count >= 8, nodes.count < Self.nodesMax else { return nil }
      let flags = fields[2].split(separator: ",")
      if flags.contains("handshake") { continue }
      guard var node = Self.node(fields, flags), ids.insert(node.id).inserted,
        Self.readEndpoint(fields[1], into: &node, origin: origin, usesTLS: usesTLS)
      else { return nil }
      if flags.contains("noaddr") { node.address = nil }
      nodes.append(node)
    }
    guard nodes.count(where: \.isMyself) == 1 else { return nil }
  }

  /// The reporting node's own line.
  package var myself: ClusterNode? { nodes.first(where: \.isMyself) }

  subscript(id: String) -> ClusterNode? { nodes.first { $0.id == id } }

  /// Whether any slot is assigned.
  package var hasSlots: Bool { nodes.contains { !$0.slots.isEmpty } }

  /// Whether it lists a node of a known cluster. The reporting node's own ID is not enough, because
  /// it survives `CLUSTER RESET SOFT` and a move to another cluster.
  func sharesNode(withClusterOf nodeCount: Int, _ isKnown: (String) -> Bool) -> Bool {
    let needsPeer = nodeCount > 1 && nodes.count > 1
    return nodes.contains { isKnown($0.id) && !(needsPeer && $0.isMyself) }
  }

  /// Applies `cluster-preferred-endpoint-type unknown-endpoint`: clients reach each node at the
  /// host that they asked, which is a load balancer, and at the node's own port.
  ///
  /// Nodes that share a port cannot be reached that way, so they keep their IP addresses. All nodes
  /// do if `origin` is the reporting node itself.
  ///
  /// - Parameter peer: The IP address that `origin` led to. If that is the reporting node's own,
  ///   `origin` is no load balancer, and reaches only the nodes on the same host.
  package mutating func useHost(of origin: NodeAddress, peer: String? = nil) {
    guard myself?.address != origin else { return }
    let isDirect = peer != nil && peer == myself?.address?.host
    let byPort = Dictionary(grouping: nodes.filter { !$0.isFailed }) { $0.address?.port }
    for (index, node) in nodes.enumerated() {
      guard let port = node.address?.port, !isDirect || node.address?.host == peer,
        byPort[port, default: []].allSatisfy({ $0.id == node.id })
      else { continue }
      nodes[index].address = NodeAddress(host: origin.host, port: port)
    }
  }

  /// Replaces IP addresses with the announced host names, as redirects do with
  /// `cluster-preferred-endpoint-type hostname`.
  package mutating func preferHostnames() {
    for (index, node) in nodes.enumerated() {
      guard let hostname = node.hostname, let port = node.address?.port else { continue }
      nodes[index].address = NodeAddress(host: hostname, port: port)
    }
  }

  private static func node(_ fields: [String], _ flags: [Substring]) -> ClusterNode? {
    guard isID(fields[0]), fields[3] == "-" || isID(fields[3]), let epoch = UInt64(fields[6]),
      epoch <= epochMax
    else { return nil }
    var node = ClusterNode(id: fields[0], address: nil)
    node.isMyself = flags.contains("myself")
    node.isMaster = flags.contains("master")
    node.masterID = node.isMaster || fields[3] == "-" ? nil : fields[3]
    node.epoch = epoch
    node.isFailed = flags.contains("fail")
    node.isSuspected = flags.contains("fail?")
    node.allowsFailover = !flags.contains("nofailover")
    node.isConnected = fields[7] == "connected"
    node.pongMilliseconds = Int64(fields[5]).flatMap { $0.isMultiple(of: 1000) ? nil : $0 }
    for field in fields.dropFirst(8) {
      // An open slot is `[slot->-id]` or `[slot-<-id]`.
      let isOpen = field.hasPrefix("[")
      guard let range = slotRange(isOpen ? field.dropFirst().prefix { $0 != "-" } : field[...])
      else { return nil }
      if isOpen {
        node.openSlots.insert(contentsOf: range)
        let parts = field.dropLast().split(separator: "-")
        if parts.count == 3, parts[1] == ">" {
          node.migrationTargets[range.lowerBound] = String(parts[2])
        }
      } else if node.isMaster {
        node.slots.insert(contentsOf: range)
      }
    }
    return node
  }

  /// Whether a text has the form of a node ID.
  package static func isID(_ text: String) -> Bool {
    text.utf8.count == 40
      && text.utf8.allSatisfy { (0x30...0x39).contains($0) || (0x61...0x7a).contains($0) }
  }

  private static func slotRange(_ text: Substring) -> Range<Int>? {
    let bounds = text.split(separator: "-", omittingEmptySubsequences: false).map { UInt16($0) }
    guard (1...2).contains(bounds.count), let first = bounds[0],
      let last = bounds[bounds.count - 1],
      first <= last, Int(last) < SlotMap.slotCount
    else { return nil }
    return Int(first)..<Int(last) + 1
  }

  /// Reads `ip:port@busport[,hostname[,name=value...]]`. An IPv6 address has no brackets.
  private static func readEndpoint(
    _ text: String, into node: inout ClusterNode, origin: NodeAddress, usesTLS: Bool
  ) -> Bool {
    let parts = text.split(separator: ",", omittingEmptySubsequences: false)
    guard let endpoint = parts.first?.prefix(while: { $0 != "@" }),
      let colon = endpoint.lastIndex(of: ":")
    else { return false }
    // The first port normally matches the kind of connection that asked. If the server adds the
    // other kind as a field, the first one is not ours.
    let portField = usesTLS ? "tls-port=" : "tcp-port="
    let ownPort = parts.dropFirst(2).first { $0.hasPrefix(portField) }?.dropFirst(portField.count)
    let port = ownPort.flatMap { $0 == "0" ? nil : $0 } ?? endpoint[colon...].dropFirst()
    if colon == endpoint.startIndex {
      node.address = node.isMyself ? origin : nil
    } else {
      node.address = NodeAddress(host: String(endpoint[..<colon]), portText: String(port))
    }
    if parts.count > 1 { node.hostname = NodeAddress(host: String(parts[1]), portText: "1")?.host }
    return true
  }
}
