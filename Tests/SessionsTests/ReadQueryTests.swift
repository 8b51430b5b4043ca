// SPDX-License-Identifier: Apache-2.0
import RESP
import Testing

@testable import Sessions

@Suite struct ReadQueryTests {
  private static let cached = SessionHint.End(milliseconds: 5000, seenMilliseconds: 7)

  private static func query(_ form: ReadQuery.Form, user: String?) -> ReadQuery {
    ReadQuery(
      form: form, expectedUser: user.map { bytes($0) }, readsGlobalEpoch: false,
      comparesGlobalEpoch: false)
  }

  private static func commands(_ query: ReadQuery) -> [String] {
    var commands: [String] = []
    query.call(bytes("h"), SessionKeys(prefix: "")).forEachRequest { request, _ in
      let value = try? RESPValue.parse(request, from: 0, limits: ScanLimits())?.value
      commands.append((value?.elements ?? []).compactMap(\.text).joined(separator: " "))
    }
    return commands
  }

  private static func record(_ query: ReadQuery, _ fields: [String?]) -> SessionRecord? {
    var reply: [UInt8] = []
    reply.write(.array(fields.map { $0.map { RESPValue.text($0) } ?? .null }), .two)
    guard case .record(let record) = reply.withUnsafeBytes({ query.parse($0) }) else { return nil }
    return record
  }

  @Test func eachFormReadsOnlyWhatItNeeds() {
    let (epoch, ttl) = ("GET user:{u}:epoch", "PTTL session:{h}")
    let fields = "HMGET session:{h} data version user epoch size network"
    let full = Self.commands(Self.query(.full, user: "u"))
    #expect(full == [fields + " absolute idle seen", epoch, ttl])
    #expect(Self.commands(Self.query(.checkingTTL(Self.cached), user: nil)) == [fields, ttl])
    let lastUse = Self.commands(Self.query(.checkingLastUse(Self.cached), user: "u"))
    #expect(lastUse == ["HMGET session:{h} data version seen epoch size network", epoch])
  }

  @Test func aSessionThatWasUsedOrBoundSinceIsInconclusive() {
    let query = Self.query(.checkingLastUse(Self.cached), user: "u")
    #expect(Self.record(query, ["a", "1", "7", "e", nil, nil])?.user == bytes("u"))
    #expect(Self.record(query, ["a", "1", "8", "e", nil, nil]) == nil)
    #expect(Self.record(query, ["a", "1", "7", "e", nil, "0a000000"]) == nil)
  }
}
