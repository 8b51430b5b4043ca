// SPDX-License-Identifier: Apache-2.0
import RESP

/// A channel or a pattern.
struct SubscriptionName: Hashable {
  let bytes: [UInt8]
  let isPattern: Bool

  fileprivate static let keyspacePrefixes: [[UInt8]] = [
    Array("__keyspace@".utf8), Array("__keyevent@".utf8),
  ]
  private static let wildcards: [UInt8] = Array("*?[\\".utf8)

  /// Whether it can match the channel of a keyspace notification.
  var mayMatchKeyspace: Bool {
    var literal: ArraySlice<UInt8> = bytes[...]
    if isPattern, let end = bytes.firstIndex(where: { Self.wildcards.contains($0) }) {
      literal = bytes[..<end]
    }
    for prefix in Self.keyspacePrefixes {
      if literal.starts(with: prefix) { return true }
      if literal.count < bytes.count, prefix.starts(with: literal) { return true }
    }
    return false
  }

  /// The same name in database 0.
  var folded: SubscriptionName {
    guard let range = Self.databaseRange(in: bytes) else { return self }
    var changed = bytes
    changed.replaceSubrange(range, with: [UInt8(ascii: "0")])
    return SubscriptionName(bytes: changed, isPattern: isPattern)
  }

  /// Returns a notification's channel with the database that this name spells out, if it does.
  func unfold(_ channel: [UInt8]) -> [UInt8] {
    guard let own = Self.databaseRange(in: bytes), let range = Self.databaseRange(in: channel)
    else { return channel }
    var changed = channel
    changed.replaceSubrange(range, with: bytes[own])
    return changed
  }

  /// The position of the number in a name such as `__keyevent@1__:del`.
  private static func databaseRange(in name: [UInt8]) -> Range<Int>? {
    guard let sign = name.firstIndex(of: UInt8(ascii: "@")),
      !name[..<sign].contains(UInt8(ascii: ":"))
    else { return nil }
    let digits: ClosedRange<UInt8> = UInt8(ascii: "0")...UInt8(ascii: "9")
    let start = sign + 1
    var end = start
    while end < name.count, digits.contains(name[end]) { end += 1 }
    guard end > start, name[end...].starts(with: "__".utf8) else { return nil }
    return start..<end
  }
}

/// A keyspace notification, as a node sends it to a subscriber.
struct KeyspaceEvent {
  /// The subscription that it matched.
  let name: SubscriptionName
  let channel: [UInt8]
  let payload: [UInt8]

  /// Returns nil for any other message or reply.
  init?(_ value: RESPValue) {
    var fields: [[UInt8]] = []
    for element in value.elements ?? [] {
      guard case .bulk(let field) = element else { return nil }
      fields.append(field)
    }
    let isPattern = fields.count == 4
    let kind: String = isPattern ? "pmessage" : "message"
    guard isPattern || fields.count == 3, fields[0].elementsEqual(kind.utf8) else { return nil }
    let source = fields[fields.count - 2]
    guard SubscriptionName.keyspacePrefixes.contains(where: { source.starts(with: $0) }) else {
      return nil
    }
    name = SubscriptionName(bytes: fields[1], isPattern: isPattern)
    channel = source
    payload = fields[fields.count - 1]
  }

  /// The message for a client that has subscribed with this name.
  func message(for subscribed: SubscriptionName, _ version: RESPVersion) -> [UInt8] {
    let kind: String = subscribed.isPattern ? "pmessage" : "message"
    var bytes: [UInt8] = []
    bytes.writePushHeader(subscribed.isPattern ? 4 : 3, version)
    bytes.writeBulk(kind)
    if subscribed.isPattern { bytes.writeBulk(subscribed.bytes) }
    bytes.writeBulk(subscribed.unfold(channel))
    bytes.writeBulk(payload)
    return bytes
  }
}
