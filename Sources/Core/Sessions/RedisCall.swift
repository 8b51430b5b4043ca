// SPDX-License-Identifier: Apache-2.0
import RESP

/// An encoded Redis command for the session database.
///
/// What `Proxy` uses for every call is public, because the optimizer inlines only that.
public struct RedisCall: Sendable, Equatable {
  /// Whether a call may be retried when its outcome is unknown.
  package enum Replay: Sendable, Equatable {
    /// Changes nothing.
    case read
    /// Carries a token, version or nonce, so a retry returns the first attempt's result.
    case guarded
    /// Never sent twice.
    case once
  }

  /// A script with its keys and arguments, or a plain command.
  package enum Body: Sendable, Equatable {
    /// `EVALSHA`. The script is loaded first if Redis does not have it.
    case script(Script, keys: [[UInt8]], arguments: [[UInt8]])
    /// Any other command, its name first.
    case command([[UInt8]])
  }

  /// The encoded leading requests, then this one. Empty after ``forgetFrame()``.
  private var frame: [UInt8]
  /// The script that it runs.
  package private(set) var script: Script?
  /// The number of keys, which start at the fourth argument.
  package let keyCount: Int
  /// See ``Replay``.
  package let replay: Replay
  /// Whether it writes. Such a call waits for a write fence.
  package let isWrite: Bool
  /// Whether its reply acknowledges a write, by this call or an earlier one. The reply is held
  /// until that write is sufficiently durable.
  package internal(set) var acknowledgesWrite: Bool
  /// Whether the session command continues if this call fails.
  private(set) var isOptional = false
  /// Whether a ``SessionStep/confirm(timeoutMilliseconds:coversReads:)`` must cover this call.
  package internal(set) var needsConfirmation = true
  /// Set for a call of the lock table whose result is needed before replicas have it. If its reply
  /// is held, it is also reported immediately, under this ticket.
  package internal(set) var earlyTicket: UInt64?
  /// Whether a read of the global epoch waits for its shard, instead of using an earlier reply.
  package internal(set) var needsCurrentEpoch = false
  /// Where a cluster executes it.
  package private(set) var target = CallTarget.anyShard
  private var lead = Lead()

  enum Effect {
    case read
    case write
    /// A write whose durability no reply waits for, because a later call covers it or nothing
    /// depends on it.
    case background
  }

  /// The requests that are pipelined before a call.
  struct Lead: Equatable {
    var count = 0
    /// The offsets of the second request, of further ones, and of the call itself.
    var secondOffset = 0
    var furtherOffsets: [Int] = []
    var byteCount = 0
    /// The single calls that were pipelined, including the last; empty for encoded reads.
    var calls: [RedisCall] = []
  }

  /// The number of requests pipelined before this call. Pass each of their replies to
  /// ``SessionOperation/receivedLead(_:)``.
  public var leadCount: Int { lead.count }
  /// The size of the request without the leading ones.
  public var byteCount: Int { frame.count - lead.byteCount }

  /// Passes each request in order, the call itself last. They are empty after ``forgetFrame()``.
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

  /// Encodes a call.
  package init(_ body: Body, replay: Replay, isWrite: Bool) {
    switch body {
    case .command(let arguments):
      var frame: [UInt8] = []
      frame.writeCommand(arguments)
      self.init(frame, nil, keyCount: 0, replay, isWrite)
      if arguments.count > 1 { target = .key(arguments[1]) }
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
      if let key = keys.first { target = .key(key) }
    }
  }

  /// A script call that is safe to retry.
  init(_ script: Script, _ keys: [[UInt8]], _ arguments: [[UInt8]], _ effect: Effect = .write) {
    self.init(.script(script, keys: keys, arguments: arguments), effect)
  }

  private init(_ body: Body, _ effect: Effect) {
    self.init(body, replay: .guarded, isWrite: effect != .read)
    acknowledgesWrite = effect == .write
  }

  /// A plain command that is safe to retry. Its first argument, if any, is its key.
  static func command(_ name: String, _ words: [[UInt8]], _ effect: Effect = .read) -> RedisCall {
    RedisCall(.command([bytes(name)] + words), effect)
  }

  static func multiGet(_ keys: [[UInt8]]) -> RedisCall { read("MGET", keys, at: .keys(keys)) }

  package static func reading(globalEpochOf keys: SessionKeys) -> RedisCall {
    RedisCall(reading: multiGet([keys.globalEpoch]).frame, at: .keys([keys.globalEpoch]))
  }

  /// `INFO` or `CLUSTER`, on every master that the session command depends on.
  static func askingMasters(_ name: String, _ subject: String) -> RedisCall {
    read(name, [bytes(subject)], at: .usedShards)
  }

  static func scan(from cursor: [UInt8], _ options: [[UInt8]]) -> RedisCall {
    read("SCAN", [cursor] + options, at: .scan(cursor: cursor, options: options))
  }

  private static func read(_ name: String, _ words: [[UInt8]], at target: CallTarget) -> RedisCall {
    var call = command(name, words)
    call.target = target
    return call
  }

  /// Pipelines one or more single calls.
  init(together calls: [RedisCall]) {
    let last = calls[calls.count - 1]
    var frame: [UInt8] = []
    frame.reserveCapacity(calls.reduce(0) { $0 + $1.frame.count })
    var lead = Lead(count: calls.count - 1, calls: calls)
    for (position, call) in calls.enumerated() {
      if position == 1 { lead.secondOffset = frame.count }
      if position > 1, position < lead.count { lead.furtherOffsets.append(frame.count) }
      lead.byteCount = frame.count
      frame += call.frame
    }
    self.init(frame, last.script, keyCount: last.keyCount, .guarded, calls.contains { $0.isWrite })
    acknowledgesWrite = calls.contains { $0.acknowledgesWrite }
    needsConfirmation = calls.contains { $0.needsConfirmation }
    self.lead = lead
  }

  /// The encoded request of a single call.
  package var request: [UInt8] { frame }

  /// Returns the leading requests and this one as single calls, because a cluster may have their
  /// keys on different shards.
  package var separated: [RedisCall] {
    var calls = lead.count == 0 ? [self] : lead.calls
    if case .pipeline(let targets) = target {
      var rest = targets[...]
      forEachRequest { request, _ in
        calls.append(RedisCall(reading: Array(request), at: rest.popFirst() ?? .anyShard))
      }
      // The first read is the session's own.
      calls[0].acknowledgesWrite = acknowledgesWrite
    }
    // A later call on another shard does not cover a background write. A read's new expiry needs no
    // cover.
    for index in calls.indices where calls[index].isWrite && !calls[index].isOptional {
      calls[index].acknowledgesWrite = calls[index].script?.name != SessionScript.get.name
    }
    return calls
  }

  /// Whether it removes entries from a user's index.
  package var removesIndexEntries: Bool { script?.name == UserScript.drop.name }

  /// Returns a read with another request, which is a part of this one or has another cursor.
  package func replacing(request: [UInt8]) -> RedisCall {
    var call = self
    call.frame = request
    return call
  }

  /// A copy whose failure does not end the session command.
  var optional: RedisCall {
    var call = self
    (call.isOptional, call.needsConfirmation) = (true, isWrite)
    return call
  }

  /// An optional call that a failover may lose without harm, as one for statistics.
  var upkeep: RedisCall {
    var call = optional
    call.needsConfirmation = false
    return call
  }

  /// An already encoded read, with its leading requests.
  init(reading frame: [UInt8], after lead: Lead = Lead(), at target: CallTarget) {
    self.init(frame, nil, keyCount: 0, .read, false)
    self.target = target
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

  /// Frees the encoded request after it was sent. The sender keeps its own copy for retries.
  public mutating func forgetFrame() {
    frame = []
    target = .anyShard
    lead.byteCount = 0
    lead.furtherOffsets = []
    lead.calls = []
  }
}
