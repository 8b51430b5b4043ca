// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit
import RESP
import TestSupport

/// An app that sends whatever comes to its mind, and counts what it is answered.
final class FuzzClient {
  enum Kind {
    /// Whole requests, each of which has exactly one answer; pushes come between.
    case plain
    /// Subscriptions, `CLIENT REPLY`, `QUIT`, `MONITOR` too: how many answers there are is Redis'
    /// business.
    case wild
    /// No requests, but for some.
    case garbage
  }

  let kind: Kind
  let connection: FakeClient
  private(set) var problems: [String] = []
  private(set) var coverage = Coverage()
  /// Nothing more comes from it.
  private(set) var hasEnded = false
  private var unsent: [UInt8] = []
  /// What each answer that is still to come must be (nil: anything), and to what request.
  private var awaited: [(answer: [UInt8]?, request: [[UInt8]])] = []
  /// The last ones that were answered.
  private var answered: [[[UInt8]]] = []
  private var markerCount = 0
  private var lastMarker = 0
  private let name: String
  private var parsed = 0

  init(_ kind: Kind, _ connection: FakeClient, number: Int) {
    self.kind = kind
    self.connection = connection
    name = "marker-\(number)-"
  }

  /// Of others than plain ones nobody can say how many answers they get.
  var isOwedNothing: Bool { (kind != .plain || awaited.isEmpty) && unsent.isEmpty }

  /// For whoever looks into a seed.
  var state: String {
    "\(kind), owed \(awaited.count), \(unsent.count) bytes unsent\(hasEnded ? ", has ended" : "")"
      + (connection.isReading ? "" : ", not read")
      + ", \(Self.text(awaited.prefix(2).map(\.request))) behind \(Self.text(answered))"
  }

  private static func text(_ requests: [[[UInt8]]]) -> String {
    requests.map { request in
      request.map { String(decoding: $0.prefix(40), as: UTF8.self) }.joined(separator: " ")
    }.joined(separator: "; ")
  }

  // MARK: Sending

  func think(_ random: inout SimulationRandom) {
    guard unsent.count < 1 << 20, !hasEnded else { return }
    for _ in 0..<random.pick([1, 1, 2, 5, 30]) {
      if kind == .garbage, random.chance(60) {
        let request = encoded(random.request(), &random)
        unsent += random.harmed(request)
      } else if random.chance(25) {
        markerCount += 1
        let marker = Array("\(name)\(markerCount)".utf8)
        unsent += encoded([Array("ECHO".utf8), marker], &random)
        awaited.append((marker, []))
      } else {
        var request = random.request()
        guard kind != .plain || Self.hasOneAnswer(request) else { continue }
        // A WAIT for a year is answered in a year.
        let isWait =
          request.first.map { String(decoding: $0, as: UTF8.self).uppercased() } == "WAIT"
        if isWait, request.count == 3 { request[2] = Array("10".utf8) }
        unsent += encoded(request, &random)
        awaited.append((nil, request))
      }
    }
  }

  /// Queues a valid sequence of requests.
  func planTypicalTraffic(_ random: inout SimulationRandom) {
    guard unsent.count < 1 << 20, !hasEnded else { return }
    for request in TypicalTraffic.requests(&random)
    where kind != .plain || Self.hasOneAnswer(request) {
      unsent += encoded(request, &random)
      awaited.append((nil, request))
    }
  }

  /// In the form of a request, or now and then inline.
  private func encoded(_ words: [[UInt8]], _ random: inout SimulationRandom) -> [UInt8] {
    let isPlain = words.allSatisfy { word in
      !word.isEmpty && word.count < 1000 && word.allSatisfy { $0 > 0x20 && $0 < 0x7F }
        && !word.contains(UInt8(ascii: "\"")) && !word.contains(UInt8(ascii: "'"))
    }
    // A first word that begins as an array's header would be one.
    guard isPlain, words.first?.first != UInt8(ascii: "*"), random.chance(15) else {
      var bytes: [UInt8] = []
      bytes.writeCommand(words)
      return bytes
    }
    return words.joined(separator: [0x20]) + (random.chance(50) ? [0x0D, 0x0A] : [0x0A])
  }

  private static func hasOneAnswer(_ request: [[UInt8]]) -> Bool {
    let words = request.prefix(2).map { String(decoding: $0, as: UTF8.self).uppercased() }
    guard let first = words.first else { return false }
    if first.hasSuffix("SUBSCRIBE") || first == "CLIENT" && words.last == "REPLY" { return false }
    return !["QUIT", "MONITOR", "POST", "HOST:"].contains(first)
  }

  /// What the kernel takes now, cut anywhere.
  func sent(_ random: inout SimulationRandom) -> [UInt8] {
    guard connection.isReading, !connection.isClosed, !hasEnded else { return [] }
    let count = random.chance(70) ? unsent.count : random.number(0...min(unsent.count, 200))
    let bytes = Array(unsent.prefix(count))
    unsent.removeFirst(count)
    return bytes
  }

  func end() { hasEnded = true }

  // MARK: Receiving

  func receive() {
    let count = connection.received.count
    connection.received.withUnsafeBytes { bytes in
      while parsed < count {
        do {
          guard let found = try RESPValue.parse(bytes, from: parsed, limits: ScanLimits()) else {
            break
          }
          parsed += found.byteCount
          take(found.value)
        } catch {
          let seen = String(
            decoding: bytes[max(0, parsed - 200)..<min(count, parsed + 100)], as: UTF8.self)
          problems.append("not RESP: \(error) behind \(Self.text(answered)): \(seen)")
          parsed = count
        }
      }
    }
    if parsed == count {
      connection.received.removeAll(keepingCapacity: true)
      parsed = 0
    }
  }

  private func take(_ reply: RESPValue) {
    if case .push = reply { return coverage.count("push delivered") }
    coverage.count("reply delivered")
    if case .error(let text) = reply, text.hasPrefix("ERR Protocol error") {
      coverage.count("protocol error")
    }
    checkOrder(of: reply)
    guard kind == .plain else {
      awaited = []
      return
    }
    guard !awaited.isEmpty else { return complain("answers nothing: \(FakeClient.text(reply))") }
    let due = awaited.removeFirst()
    answered = answered.suffix(2) + [due.request]
    guard let wanted = due.answer else {
      countCompletion(of: due.request, reply)
      if case .bulk(let bytes) = reply, isMarker(bytes) != nil { complain("a marker too early") }
      return
    }
    switch reply {
    case .bulk(wanted), .error, .simple("QUEUED"): break
    default: complain("\(FakeClient.text(reply)) for \(String(decoding: wanted, as: UTF8.self))")
    }
  }

  private func countCompletion(of request: [[UInt8]], _ reply: RESPValue) {
    if case .error = reply { return }
    guard reply != .simple("QUEUED"), let word = request.first else { return }
    let name = String(decoding: word.prefix(32), as: UTF8.self).uppercased()
    if name.hasPrefix("SESSION.") || name == "EXEC" { coverage.count("\(name) completed") }
  }

  private func checkOrder(of reply: RESPValue) {
    guard case .bulk(let bytes) = reply, let number = isMarker(bytes) else { return }
    if number <= lastMarker { complain("marker \(number) behind \(lastMarker)") }
    lastMarker = number
    coverage.count("reply order checked")
  }

  private func isMarker(_ bytes: [UInt8]) -> Int? {
    guard bytes.starts(with: name.utf8) else { return nil }
    return Int(String(decoding: bytes.dropFirst(name.utf8.count), as: UTF8.self))
  }

  private func complain(_ text: String) { problems.append("\(name) \(text.prefix(200))") }

  /// Once all that it sent must have been answered.
  func conclude() {
    receive()
    guard !connection.isClosed else { return }
    if kind == .plain, !awaited.isEmpty || !unsent.isEmpty {
      complain("\(awaited.count) answers are missing, \(unsent.count) bytes were not taken")
    }
    if parsed < connection.received.count { complain("half an answer") }
  }
}
