// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import Wording

/// Draws this host, the master and its replicas in one column, and the sentinels in a second one.
/// The same layout fits a phone and half of a wide screen.
struct TopologyDiagram {
  /// Nodes drawn per kind. The table below the diagram lists all of them.
  static let nodesMax = 7

  private static let width = 440
  private static let boxHeight = 56
  private static let rowHeight = 74
  private static let masterWidth = 212
  private static let replicaIndent = 24
  private static let sentinelsLeft = 240

  private let host: Node
  private let master: Node
  private let replicas: [Node]
  private let sentinels: [Node]
  private let isServing: Bool
  private let areReplicasKnown: Bool
  private let sentinelsTitle: String

  init(_ snapshot: Snapshot, _ health: Health) {
    let monitor = snapshot.monitor
    isServing = monitor.view.isServing
    areReplicasKnown = monitor.areReplicasKnown
    let waiting = snapshot.counts.waiting
    host = Node(
      role: "This host", name: snapshot.hostName, tone: waiting > 0 ? .warning : .good,
      state: counted(snapshot.counts.clients, "client")
        + (waiting > 0 ? ", \(waiting) waiting" : ""))
    master = Node(
      role: isServing || monitor.view.address == nil ? "Master" : "Last master",
      name: monitor.view.address.map { "\($0)" } ?? "None yet",
      tone: health.isAtRisk ? .good : isServing ? health.tone : .bad, state: health.master)
    replicas = Array(snapshot.replicaNodes.prefix(Self.nodesMax))
    sentinels = Array(snapshot.sentinelNodes.prefix(Self.nodesMax))
    sentinelsTitle =
      "\(monitor.sentinelsReachable) of \(monitor.sentinelsKnown) reachable, "
      + "\(monitor.sentinelsNeeded) needed"
  }

  var html: HTML {
    let nodesHeight = (1 + replicas.count) * Self.rowHeight + Self.boxHeight
    let height = max(nodesHeight, sentinelsHeight, 2 * Self.rowHeight + 12)
    // Without sentinels, the single column is centered.
    let left = sentinels.isEmpty ? (Self.masterWidth - Self.width) / 2 : 0
    let description = ([host, master] + replicas + sentinels)
      .map { "\($0.role) \($0.name): \($0.state)" }.joined(separator: "; ")
    return """
      <svg class="topology" viewBox="\(left - 2) -2 \(Self.width + 4) \(height + 4)" role="img" \
      aria-label="\(description)">\(dataPath)\(replication)\(monitoring)</svg>
      """
  }

  private var dataPath: HTML {
    let middle = Self.masterWidth / 2
    let (style, arrowhead) = isServing ? ("flow", "m-5 -6l5 6l5 -6") : ("flow broken", "")
    return """
      <path class="\(style)" d="M\(middle) \(Self.boxHeight)V\(Self.rowHeight - 2)\(arrowhead)"/>
      \(box(host, x: 0, y: 0, width: Self.masterWidth))
      \(box(master, x: 0, y: Self.rowHeight, width: Self.masterWidth))
      """
  }

  private var replication: [HTML] {
    if replicas.isEmpty, !sentinels.isEmpty {
      let text: String = areReplicasKnown ? "No replicas" : "Replicas not reported yet"
      return [#"<text class="caption" x="10" y="\#(2 * Self.rowHeight + 8)">\#(text)</text>"#]
    }
    return replicas.enumerated().map { index, replica -> HTML in
      let (x, y) = (Self.replicaIndent, (2 + index) * Self.rowHeight)
      let isLinked = isServing && replica.tone == .good
      let (style, arrowhead) = isLinked ? ("link", "m-5 -4l5 4l-5 4") : ("link broken", "")
      return """
        <path class="\(style)" d="M8 \(Self.rowHeight + Self.boxHeight)V\(y + Self.boxHeight / 2)\
        H\(x - 2)\(arrowhead)"/>\(box(replica, x: x, y: y, width: Self.masterWidth - x))
        """
    }
  }

  private var sentinelsHeight: Int { sentinels.isEmpty ? 0 : sentinelTop(sentinels.count) }

  private func sentinelTop(_ index: Int) -> Int { 30 + index * (Self.boxHeight + 8) }

  /// The sentinels in a frame, with dotted lines to this host and to the master.
  private var monitoring: HTML {
    guard !sentinels.isEmpty else { return "" }
    let (left, width) = (Self.sentinelsLeft, Self.width - Self.sentinelsLeft)
    let boxes = sentinels.enumerated().map { index, sentinel in
      box(sentinel, x: left + 8, y: sentinelTop(index), width: width - 16)
    }
    let height = max(sentinelsHeight, Self.rowHeight + Self.boxHeight)
    let middle = Self.boxHeight / 2
    return """
      <path class="watch" d="M\(Self.masterWidth) \(middle)H\(left)\
      M\(Self.masterWidth) \(Self.rowHeight + middle)H\(left)"/>
      <rect class="frame" x="\(left)" width="\(width)" height="\(height)" rx="10"/>
      <text class="caption" x="\(left + width / 2)" y="19" text-anchor="middle">\(sentinelsTitle)\
      </text>\(boxes)
      """
  }

  private func box(_ node: Node, x: Int, y: Int, width: Int) -> HTML {
    // Names are set in a monospace font whose characters are about 8 units wide.
    let name = Format.shortened(node.name, to: (width - 16) / 8)
    return """
      <g class="node \(node.tone.rawValue)" transform="translate(\(x) \(y))">\
      <title>\(node.name)</title><rect width="\(width)" height="\(Self.boxHeight)" rx="7"/>\
      <text class="role" x="10" y="15">\(node.role)</text>\
      <text class="name" x="10" y="32">\(name)</text>\
      <text class="state" x="10" y="48">\(node.tone.symbol) \(node.state)</text></g>
      """
  }
}
