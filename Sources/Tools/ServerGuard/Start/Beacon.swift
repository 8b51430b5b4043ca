// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// What a waiting guard tells the other guards of its shard. Guards of different releases exchange
/// it, so fields may only be added.
struct Beacon: Equatable, Sendable {
  /// The raw values are part of the reply.
  enum Stage: String {
    /// The guard is still reading the node's files.
    case reading
    /// The node's data can be compared.
    case ready
    /// The node cannot load its data, and does not start until another node is the master.
    case yielding
  }

  static let command = GuardMark.beaconCommand

  /// Unless the stage is `ready`, other guards receive only the disk's defect.
  let disk: DiskState
  var stage = Stage.ready
  /// On a cluster, the shard's lines of `nodes.conf`.
  var clusterNodes = ""
  /// With Sentinel, see ``SentinelSurvey/listings(of:masterName:)``. Version 1.2 sends none.
  var listings: [String] = []

  var reply: RESPValue {
    var fields: [(String, RESPValue)] = [
      ("stage", .text(stage.rawValue)), ("cluster-nodes", .text(clusterNodes)),
      ("listings", .array(listings.map { .text($0) })),
    ]
    if let defect = disk.defect { fields.append(("defect", .text(defect.rawValue))) }
    // Version 1.2 knows no stages. Without `content` it counts the node as silent, which is safe.
    guard stage == .ready else { return .fields(fields) }
    fields += [("content", .text(disk.content.rawValue)), ("modified", .integer(disk.modified))]
    if let position = disk.position {
      fields += [("id", .text(position.replicationID)), ("offset", .text("\(position.offset)"))]
    }
    if let history = disk.history {
      fields += [
        ("marks", .array(history.marks.map(RESPValue.integer))),
        ("registration", .integer(history.lastRegistration)),
        ("later-writes", history.laterWriteCount.map(RESPValue.integer) ?? .null),
      ]
    }
    return .fields(fields)
  }
}

extension Beacon {
  init?(reply: RESPValue) {
    guard let fields = reply.dictionary,
      let stage = Stage(rawValue: fields["stage"]?.text ?? Stage.ready.rawValue)
    else { return nil }
    var disk = DiskState(content: .log)
    if stage == .ready {
      guard let modified = fields["modified"]?.integerValue,
        let content = DiskState.Content(rawValue: fields["content"]?.text ?? "")
      else { return nil }
      disk = DiskState(content: content, modified: modified)
    }
    disk.defect = DiskState.Defect(rawValue: fields["defect"]?.text ?? "")
    if let id = fields["id"]?.text, let offset = UInt64(fields["offset"]?.text ?? "") {
      disk.position = DiskState.Position(replicationID: id, offset: offset)
    }
    if let marks = fields["marks"]?.elements, let last = fields["registration"]?.integerValue {
      disk.history = WriteHistory(
        marks: marks.compactMap(\.integerValue), lastRegistration: last,
        laterWriteCount: fields["later-writes"]?.integerValue)
    }
    self.init(
      disk: disk, stage: stage, clusterNodes: fields["cluster-nodes"]?.text ?? "",
      listings: fields["listings"]?.elements?.compactMap(\.text) ?? [])
  }
}
