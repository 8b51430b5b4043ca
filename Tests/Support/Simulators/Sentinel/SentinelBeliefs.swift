// SPDX-License-Identifier: Apache-2.0
import Failover

/// What a sentinel of the modelled deployment keeps in mind.
extension ModelSentinel {
  /// The steps of a failover, by their names in `SENTINEL MASTER`.
  enum Step: String, Comparable {
    case waitStart = "wait_start"
    case selectSlave = "select_slave"
    case sendSlaveofNoOne = "send_slaveof_noone"
    case waitPromotion = "wait_promotion"
    case reconfSlaves = "reconf_slaves"
    case updateConfig = "update_config"

    private var number: Int {
      switch self {
      case .waitStart: 1
      case .selectSlave: 2
      case .sendSlaveofNoOne: 3
      case .waitPromotion: 4
      case .reconfSlaves: 5
      case .updateConfig: 6
      }
    }
    static func < (left: Step, right: Step) -> Bool { left.number < right.number }
  }

  /// What it believes of a node.
  struct Belief {
    var isMaster: Bool
    /// Since when it says so, or names that master.
    var reportedAt: Int64
    var follows: Int?
    var offset = 0
    var isLinked = false
    /// When `INFO` was answered last; nil: never.
    var informedAt: Int64?
    var runID: String?
    /// When `INFO` showed a new run ID, until the next `PONG`.
    var rebootedAt: Int64?
    var isAsked = false
    var silentSince: Int64?
    var isDown = false
    var downSince: Int64?
    var isPromoted = false
    /// It was told to follow the promoted one.
    var isReconfigured = false
  }

  /// How it starts again.
  enum Start {
    /// With its file: epochs, the master, the others; but no failover under way.
    case same
    /// Its file is lost: it has another id, no epoch, knows nobody, and names the first master.
    case anew
    /// With its file, at another address, as containers do.
    case elsewhere
  }

  /// A sentinel as others know it.
  struct Member: Equatable {
    var id: String
    var address: NodeAddress

    init(_ number: Int) {
      id = "id-\(number)"
      address = NodeAddress(host: "127.0.0.1", port: 26_378 + number)
    }
  }

  /// Another sentinel says who and where it is (`sentinel.c`, `sentinelProcessHelloMessage`).
  func meet(_ number: Int, _ member: Member) {
    let former = members.updateValue(member, forKey: number)
    guard former != member else { return }
    let (host, port) = (member.address.host, member.address.port)
    if let former, former.id == member.id {
      return say(
        "+sentinel-address-switch",
        "master sessions 127.0.0.1 \(master) ip \(host) port \(port) for \(member.id)")
    }
    let place = "\(host) \(port) @ sessions 127.0.0.1 \(master)"
    if let former { say("+sentinel-invalid-addr", "sentinel \(former.id) \(place)") }
    say("+sentinel", "sentinel \(member.id) \(place)")
  }

  /// What another sentinel answered last.
  struct Answer {
    var saysDown = false
    var at: Int64
    var vote: (leader: Int, epoch: UInt64)?
  }
}
