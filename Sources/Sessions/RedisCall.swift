// SPDX-License-Identifier: Apache-2.0
import RESP

/// One command for Redis, on the database of sessions, as it is sent.
public struct RedisCall: Sendable, Equatable {
  /// What may be done when its outcome is unknown.
  public enum Replay: Sendable, Equatable {
    /// Changes nothing.
    case read
    /// Carries a token, version or nonce: a second run returns the first one's answer.
    case guarded
    /// Never sent twice.
    case once
  }

  /// A script with its keys and arguments, or a plain command.
  public enum Body: Sendable, Equatable {
    /// `EVALSHA`; the script is loaded first where Redis does not know it.
    case script(Script, keys: [[UInt8]], arguments: [[UInt8]])
    /// Any other command, its name first.
    case command([[UInt8]])
  }

  /// The whole request, behind those of ``lead``; empty once it was forgotten.
  private var frame: [UInt8]
  /// The script that it runs.
  public private(set) var script: Script?
  /// How many keys are named: from the fourth argument on.
  public let keyCount: Int
  /// See ``Replay``.
  public let replay: Replay
  /// Whether it writes: such a call waits while writes are fenced.
  public let isWrite: Bool
  /// Whether its reply says that something is written, by this call or before it: the reply is held
  /// for as long as that is not certain enough.
  public internal(set) var acknowledgesWrite: Bool
  /// Whether its command goes on where it fails.
  private(set) var isOptional = false
  private var lead = Lead()

  /// What a call does.
  enum Effect {
    case read
    case write
    /// A write that no reply waits for: a later call is held until it is certain too, or nothing
    /// depends on it.
    case aside
  }

  /// Requests that go right before a call.
  struct Lead: Equatable {
    var count = 0
    /// Where the second one begins, where further ones do, and where the call itself does.
    var secondOffset = 0
    var furtherOffsets: [Int] = []
    var byteCount = 0
  }

  /// How many requests go right before it on the same connection. Each reply goes to
  /// ``SessionOperation/receivedLead(_:)``.
  public var leadCount: Int { lead.count }
  /// Bytes of the request without these.
  public var byteCount: Int { frame.count - lead.byteCount }

  /// Hands out each request in order, the call itself last. Nothing is left once it was forgotten.
  public func forEachRequest(_ body: (UnsafeRawBufferPointer, _ isLead: Bool) -> Void) {
    frame.withUnsafeBytes { bytes in
      func part(_ range: Range<Int>, isLead: Bool) {
        body(UnsafeRawBufferPointer(rebasing: bytes[range]), isLead)
      }
      if lead.count > 0 { part(0..<lead.secondOffset, isLead: true) }
      var start = lead.secondOffset
      for end in lead.furtherOffsets {
        part(start..<end, isLead: true)
        start = end
      }
      if lead.count > 1 { part(start..<lead.byteCount, isLead: true) }
      part(lead.byteCount..<bytes.count, isLead: false)
    }
  }

  /// A call of these.
  public init(_ body: Body, replay: Replay, isWrite: Bool) {
    switch body {
    case .command(let arguments):
      var frame: [UInt8] = []
      frame.writeCommand(arguments)
      self.init(frame, nil, keyCount: 0, replay, isWrite)
    case .script(let script, let keys, let arguments):
      let words =
        [keys.count < Self.digits.count ? Self.digits[keys.count] : bytes(keys.count)]
        + keys + arguments
      let frame = RequestWriter.request(
        argumentCount: 2 + words.count, byteCount: words.reduce(script.call.count) { $0 + $1.count }
      ) { writer in
        writer.write(encoded: script.call, count: 2)
        for word in words { writer.write(word) }
      }
      self.init(frame, script, keyCount: keys.count, replay, isWrite)
    }
  }

  /// A call of a script that may be run twice.
  init(_ script: Script, _ keys: [[UInt8]], _ arguments: [[UInt8]], _ effect: Effect = .write) {
    self.init(.script(script, keys: keys, arguments: arguments), effect)
  }

  private init(_ body: Body, _ effect: Effect) {
    self.init(body, replay: .guarded, isWrite: effect != .read)
    acknowledgesWrite = effect == .write
  }

  /// A plain command that may be run twice.
  static func command(_ name: String, _ words: [[UInt8]], _ effect: Effect = .read) -> RedisCall {
    RedisCall(.command([bytes(name)] + words), effect)
  }

  /// A read of keys that may have the former spelling.
  static func command(_ name: String, movable keys: [[UInt8]], _ rest: [[UInt8]] = []) -> RedisCall
  {
    RedisCall(LayoutScript.command, keys, [bytes(name)] + rest, .read)
  }

  /// Single calls in one write; there is at least one.
  init(together calls: [RedisCall]) {
    let last = calls[calls.count - 1]
    var frame: [UInt8] = []
    frame.reserveCapacity(calls.reduce(0) { $0 + $1.frame.count })
    var lead = Lead(count: calls.count - 1)
    for (place, call) in calls.enumerated() {
      if place == 1 { lead.secondOffset = frame.count }
      if place > 1, place < lead.count { lead.furtherOffsets.append(frame.count) }
      lead.byteCount = frame.count
      frame += call.frame
    }
    self.init(frame, last.script, keyCount: last.keyCount, .guarded, calls.contains { $0.isWrite })
    acknowledgesWrite = calls.contains { $0.acknowledgesWrite }
    self.lead = lead
  }

  /// The same, and its command goes on where it fails.
  var optional: RedisCall {
    var call = self
    call.isOptional = true
    return call
  }

  /// The same single call for a Redis whose keys may have the former spelling: another script, with
  /// the prefix as one argument more.
  func inTransition(_ keys: SessionKeys) -> RedisCall {
    guard let script, let other = script.inTransition,
      let headEnd = frame.firstIndex(of: UInt8(ascii: "\r")),
      let count = Int(String(decoding: frame[1..<headEnd], as: UTF8.self))
    else { return self }
    var call = self
    call.script = other
    call.frame =
      bytes("*\(count + 1)\r\n") + other.call + frame[(headEnd + 2 + script.call.count)...]
    call.frame.writeBulk(keys.prefix)
    return call
  }

  /// A plain read as it is sent, behind others.
  init(reading frame: [UInt8], after lead: Lead = Lead()) {
    self.init(frame, nil, keyCount: 0, .read, false)
    self.lead = lead
  }

  private init(
    _ frame: [UInt8], _ script: Script?, keyCount: Int, _ replay: Replay, _ isWrite: Bool
  ) {
    self.frame = frame
    self.script = script
    self.keyCount = keyCount
    self.replay = replay
    self.isWrite = isWrite
    acknowledgesWrite = isWrite
  }

  private static let digits = (0...9).map { bytes($0) }

  /// It is sent, and whoever sends it again keeps it: data need not be in memory once more.
  public mutating func forgetFrame() {
    frame = []
    lead.byteCount = 0
    lead.furtherOffsets = []
  }
}
