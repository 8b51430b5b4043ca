// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON
import RESP

/// `SESSION.STATS APPS`: how many sessions of a sample have each label in the `app` member of their
/// `META`. Several labels suggest that several apps share the namespace.
struct AppLabels: Procedure {
  private static let sampleMax = 1000
  private static let labelBytesMax = 64

  var flow: Flow<Self>
  let namespace: Namespace

  mutating func begin() -> SessionStep {
    let page = [keys.active(in: namespace), bytes(0), bytes("COUNT"), bytes(Self.sampleMax)]
    return readEpochs(of: nil, along: [.command("ZSCAN", page)]) { work, replies in
      let entries = IndexEntry.all(in: replies[0].elements?.last ?? .null)
      return work.count(entries.map(\.member).prefix(Self.sampleMax), after: [:])
    }
  }

  private mutating func count(_ sample: ArraySlice<[UInt8]>, after counts: [String: Int64])
    -> SessionStep
  {
    guard !sample.isEmpty else {
      return .reply(.map(counts.sorted { $0.key < $1.key }.map { ($0.key, .integer($0.value)) }))
    }
    let calls = sample.prefix(Fragment.pageEntries).map {
      RedisCall.command("HGET", movable: [keys.session($0)], [bytes("meta")]).optional
    }
    return send(calls) { work, replies in
      let found: [(String, Int64)] = replies.compactMap(\.bulk).compactMap(Self.label).map {
        ($0, 1)
      }
      return work.count(
        sample.dropFirst(Fragment.pageEntries), after: counts.merging(found, uniquingKeysWith: +))
    }
  }

  /// Other clients may store anything, so only short, printable strings count.
  static func label(in meta: [UInt8]) -> String? {
    let members = (try? JSONMembers.split(meta)) ?? []
    guard let value = members.last(where: { $0.name.elementsEqual("app".utf8) })?.value,
      value.first == UInt8(ascii: "\""), value.count <= labelBytesMax,
      value.allSatisfy({ (0x20...0x7E).contains($0) })
    else { return nil }
    return String(decoding: value.dropFirst().dropLast(), as: UTF8.self)
  }
}
