// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What a client is subscribed to, as far as Redis has confirmed it.
struct Subscriptions {
  /// A client with more names or bytes than this is closed if its connection is lost.
  static let countMax = 10_000
  static let bytesMax = 1 << 20

  private var channels: Set<[UInt8]> = []
  private var patterns: Set<[UInt8]> = []
  private(set) var shardChannels: Set<[UInt8]> = []
  private var byteCount = 0
  /// Redis' count of channels and patterns, without shard channels.
  private(set) var count = 0
  private(set) var shardCount = 0
  private(set) var isComplete = true
  /// Whether they are on a cluster node, which accepts only one hash slot per `SSUBSCRIBE`.
  private var isOnCluster = false
  /// Whether the client is to be closed, because it may have missed messages. That is unnecessary
  /// if it ends all of its subscriptions first.
  var isClosing = false

  var isEmpty: Bool { count + shardCount == 0 }
  var patternCount: Int { patterns.count }
  /// All other subscriptions that Redis counts with the patterns.
  var channelCount: Int { count - patterns.count }

  /// Whether the client wants a notice when it may have missed messages.
  var wantsGaps: Bool { channels.contains(Self.gapChannel) }

  /// The channel on which the daemon reports that messages may have been missed.
  static let gapChannel = Array("__holdfast__:gap".utf8)

  var wantsRevocations: Bool { channels.contains(Self.revocationChannel) }

  /// Whether a message that is published on any node of a cluster can match.
  var receivesFromAllShards: Bool {
    !patterns.isEmpty
      || channels.contains {
        $0 != Self.gapChannel && !SubscriptionName(bytes: $0, isPattern: false).mayMatchKeyspace
      }
  }

  /// The namespaces whose revocation events the client has selected.
  var namespaceSelectors: [[UInt8]] {
    channels.compactMap { RevocationEvents.selector(inChannel: $0) }
  }

  private static let revocationChannel = Array(RevocationEvents.channel.description.utf8)

  /// The channels and patterns, without shard channels.
  var names: Set<SubscriptionName> {
    var all: Set<SubscriptionName> = []
    for bytes in channels { all.insert(SubscriptionName(bytes: bytes, isPattern: false)) }
    for bytes in patterns { all.insert(SubscriptionName(bytes: bytes, isPattern: true)) }
    return all
  }

  func contains(_ name: SubscriptionName) -> Bool {
    name.isPattern ? patterns.contains(name.bytes) : channels.contains(name.bytes)
  }

  /// Whether all names of a subscription command can be recorded.
  func hasRoom(for arguments: RequestArguments) -> Bool {
    let total: Int = count + shardCount + arguments.count - 1
    return total <= Self.countMax && byteCount + arguments.frame.count <= Self.bytesMax
  }

  /// One of Redis' confirmations, such as `subscribe`, the name, and how many are left.
  struct Confirmation {
    let kind: String
    let name: [UInt8]?
    let count: Int

    /// Returns nil for any other reply. Messages are recognized by their first bytes, without
    /// parsing.
    init?(_ reply: UnsafeRawBufferPointer, limits: ScanLimits) {
      // "*3\r\n$9\r\nsubscribe": the kind is short and near the start.
      let head = String(decoding: reply.prefix(28), as: UTF8.self)
      guard head.contains("subscribe\r\n"),
        let value = RESPValue(reply: reply, limits: limits),
        let elements = value.elements, elements.count == 3, let kind = elements[0].text,
        kind.hasSuffix("subscribe"), let count = elements[2].clampedInteger
      else { return nil }
      self.kind = kind
      if case .bulk(let name) = elements[1] { self.name = name } else { name = nil }
      self.count = Int(max(0, count))
    }
  }

  mutating func note(_ confirmation: Confirmation, isOnCluster: Bool = false) {
    self.isOnCluster = isOnCluster
    switch confirmation.kind {
    case "subscribe": add(confirmation.name, to: \.channels)
    case "psubscribe": add(confirmation.name, to: \.patterns)
    case "ssubscribe": add(confirmation.name, to: \.shardChannels)
    case "unsubscribe": remove(confirmation.name, from: \.channels)
    case "punsubscribe": remove(confirmation.name, from: \.patterns)
    case "sunsubscribe": remove(confirmation.name, from: \.shardChannels)
    default: return
    }
    if confirmation.kind == "ssubscribe" || confirmation.kind == "sunsubscribe" {
      shardCount = confirmation.count
    } else {
      count = confirmation.count
    }
    if isEmpty { self = Subscriptions() }
  }

  private mutating func add(_ name: [UInt8]?, to names: WritableKeyPath<Self, Set<[UInt8]>>) {
    guard let name, !self[keyPath: names].contains(name) else { return }
    guard channels.count + patterns.count + shardChannels.count < Self.countMax,
      byteCount + name.count <= Self.bytesMax
    else {
      isComplete = false
      return
    }
    self[keyPath: names].insert(name)
    byteCount += name.count
  }

  private mutating func remove(_ name: [UInt8]?, from names: WritableKeyPath<Self, Set<[UInt8]>>) {
    guard let name, self[keyPath: names].remove(name) != nil else { return }
    byteCount -= name.count
  }

  var unsubscribeCommands: [UInt8] {
    var bytes: [UInt8] = []
    for (command, names) in [
      ("UNSUBSCRIBE", channels), ("PUNSUBSCRIBE", patterns), ("SUNSUBSCRIBE", shardChannels),
    ] where !names.isEmpty {
      bytes.writeCommand([command])
    }
    return bytes
  }

  var commands: [UInt8] {
    var bytes: [UInt8] = []
    for (command, names) in [
      ("SUBSCRIBE", channels), ("PSUBSCRIBE", patterns), ("SSUBSCRIBE", shardChannels),
    ] where !names.isEmpty {
      // Sorted, so that the same events always produce the same bytes.
      let sorted = names.sorted { $0.lexicographicallyPrecedes($1) }
      if isOnCluster, command == "SSUBSCRIBE" {
        for name in sorted { bytes.writeCommand([Array(command.utf8), name]) }
      } else {
        bytes.writeCommand([Array(command.utf8)] + sorted)
      }
    }
    return bytes
  }
}
