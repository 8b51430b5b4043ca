// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON

/// The difference between two JSON objects, by top-level member. Values are compared as text. Of
/// members with the same name the last one counts, as it does in JSON parsers.
struct JSONChanges: Sendable {
  private typealias Member = JSONScanner.Member
  private typealias Name = ArraySlice<UInt8>

  /// The added and changed members, and their names in the order of the new object.
  private var updates: [Name: Member] = [:]
  private var order: [Name] = []
  private let removed: Set<Name>
  /// Every difference. A missing value is nil.
  private(set) var all: [Change] = []

  struct Change {
    let name: ArraySlice<UInt8>
    let quotedName: ArraySlice<UInt8>
    let old: ArraySlice<UInt8>?
    let new: ArraySlice<UInt8>?
  }

  /// Returns nil unless both are JSON objects.
  init?(from base: [UInt8], to data: [UInt8]) throws(JSONScanner.TooManyMembers) {
    guard let old = try JSONMembers.split(base), let new = try JSONMembers.split(data) else {
      return nil
    }
    let (before, after) = (Self.byName(old), Self.byName(new))
    removed = Set(before.keys.filter { after[$0] == nil })
    for name in new.map(\.name) where updates[name] == nil {
      guard before[name]?.value != after[name]?.value else { continue }
      updates[name] = after[name]
      order.append(name)
    }
    all = (order + old.map(\.name).filter(removed.contains)).map { name in
      Change(
        name: name, quotedName: (after[name] ?? before[name])?.quotedName ?? [],
        old: before[name]?.value, new: after[name]?.value)
    }
  }

  /// Returns `stored` with the changes applied, or nil if it is not a JSON object. Other members
  /// keep their text and order. If it already has the changes, it is returned byte for byte.
  func applied(to stored: [UInt8]) throws(JSONScanner.TooManyMembers) -> [UInt8]? {
    guard let members = try JSONMembers.split(stored) else { return nil }
    let current = Self.byName(members)
    var unwritten = updates.filter { current[$0.key]?.value != $0.value.value }
    if unwritten.isEmpty, removed.allSatisfy({ current[$0] == nil }) { return stored }
    let replaced = Set(unwritten.keys)
    var texts: [ArraySlice<UInt8>] = []
    for member in members where !removed.contains(member.name) {
      if !replaced.contains(member.name) {
        texts.append(member.text)
      } else if let update = unwritten.removeValue(forKey: member.name) {
        texts.append(update.text)
      }
    }
    texts += order.compactMap { unwritten[$0]?.text }
    var result = [UInt8(ascii: "{")]
    for text in texts {
      if result.count > 1 { result.append(UInt8(ascii: ",")) }
      result += text
    }
    result.append(UInt8(ascii: "}"))
    return result
  }

  private static func byName(_ members: [Member]) -> [Name: Member] {
    Dictionary(members.map { ($0.name, $0) }, uniquingKeysWith: { $1 })
  }
}
