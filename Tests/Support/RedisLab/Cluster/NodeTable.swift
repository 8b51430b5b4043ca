// SPDX-License-Identifier: Apache-2.0
import RESP

/// One node's reply to `CLUSTER NODES`.
///
/// The lab has its own parser, so that a bug in the daemon's parser cannot hide from the tests.
struct NodeTable: Sendable {
  struct Row: Sendable {
    let id: String
    let flags: Set<Substring>
    /// Nil for a master.
    let masterID: String?
    let configEpoch: Int
    let isConnected: Bool
    let slots: [ClosedRange<Int>]
    /// The slots that are being migrated or imported. Only a node's own row has them.
    let openSlots: Set<Int>

    init?(_ line: Substring) {
      let fields = line.split(separator: " ")
      guard fields.count >= 8, let configEpoch = Int(fields[6]) else { return nil }
      id = String(fields[0])
      flags = Set(fields[2].split(separator: ","))
      masterID = fields[3] == "-" ? nil : String(fields[3])
      self.configEpoch = configEpoch
      isConnected = fields[7] == "connected"
      slots = fields[8...].filter { !$0.hasPrefix("[") }.compactMap { field in
        let bounds = field.split(separator: "-").compactMap { Int($0) }
        guard let first = bounds.min(), let last = bounds.max() else { return nil }
        return first...last
      }
      openSlots = Set(
        fields[8...].filter { $0.hasPrefix("[") }
          .compactMap { Int($0.dropFirst().prefix(while: \.isNumber)) })
    }
  }

  let node: Node
  let rows: [Row]
  let own: Row

  init(of node: Node) async throws {
    let text = try await node.require(["CLUSTER", "NODES"]).text ?? ""
    let rows = text.split(separator: "\n").compactMap(Row.init)
    guard let own = rows.first(where: { $0.flags.contains("myself") }) else {
      throw LabError.failed("\(node) does not list itself in CLUSTER NODES: \(text)")
    }
    self.node = node
    self.rows = rows
    self.own = own
  }
}
