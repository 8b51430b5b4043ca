// SPDX-License-Identifier: Apache-2.0
import RESP

/// `SESSION.CREATE` of a session of nobody's, by an id that nobody has: most are made so.
///
/// Where Redis' clock and the epoch of all users were read a moment ago, Redis has only to write.
struct SessionVisit: SessionWork {
  /// A shorter life is counted by Redis itself: a call may be sent again for minutes.
  private static let knownMillisecondsMin: Int64 = 3_600_000

  private let context: SessionContext
  private let new: SessionTarget
  private let idleMilliseconds: Int64
  private let absoluteMilliseconds: Int64
  /// The data, then other fields and their values.
  private let content: [[UInt8]]
  private var hints = (clock: RedisClock?.none, globalEpoch: GlobalEpoch())
  private var beganMilliseconds: Int64 = 0
  /// The short script was called, which has nothing to tell.
  private var isKnown = false
  private(set) var learned: SessionHint?

  init(
    _ context: SessionContext, _ new: SessionTarget, _ data: StoredData, _ options: LoginOptions,
    idleMilliseconds: Int64, absoluteMilliseconds: Int64
  ) {
    self.context = context
    self.new = new
    self.idleMilliseconds = idleMilliseconds
    self.absoluteMilliseconds = absoluteMilliseconds
    let names = ["size", "ip", "meta", "network", "bits", "mode", "bind"]
    let values =
      [
        data.expandedBytes.map { bytes($0) } ?? [], options.address.map { bytes($0.text) } ?? [],
        options.meta,
      ] + Binding.scriptArguments(options.binding)
    var content = [data.bytes]
    for (name, value) in zip(names, values) where !value.isEmpty {
      content += [bytes(name), value]
    }
    self.content = content
  }

  mutating func expect(_ hints: SessionHints) { self.hints = (hints.clock, hints.globalEpoch) }

  mutating func start(isFenced: Bool, nowMilliseconds now: Int64) -> SessionStep {
    beganMilliseconds = now
    let keys = [context.keys.session(new.stored), context.keys.active]
    guard let time = hints.clock?.milliseconds(at: now), hints.globalEpoch.isFresh(at: now),
      absoluteMilliseconds >= max(idleMilliseconds, Self.knownMillisecondsMin)
    else {
      return .call(
        SessionScript.visit, keys: keys + [context.keys.globalEpoch],
        [new.stored, bytes(idleMilliseconds), bytes(absoluteMilliseconds)] + content)
    }
    isKnown = true
    let all = hints.globalEpoch.value.map { [bytes("all"), $0] } ?? []
    return .call(
      SessionScript.knownVisit, keys: keys,
      [
        new.stored, bytes(idleMilliseconds), bytes(time), bytes(time + absoluteMilliseconds),
        bytes(time + idleMilliseconds),
      ] + content + all)
  }

  mutating func received(_ answer: RESPValue, nowMilliseconds now: Int64) -> SessionStep {
    if isKnown {
      guard answer == .integer(1) else { return .unexpected }
    } else {
      guard let answer = answer.elements, answer.count == 2,
        let time = answer[0].text.flatMap({ Int64($0) })
      else { return .unexpected }
      var epoch: [UInt8]?
      if case .bulk(let value) = answer[1] { epoch = value }
      learned = SessionHint(
        stored: new.stored, user: nil,
        globalEpoch: GlobalEpoch(value: epoch, askedMilliseconds: beganMilliseconds),
        clock: RedisClock(time, askedMilliseconds: beganMilliseconds, answeredMilliseconds: now))
    }
    return .reply(SessionCreate.reply(new, evicted: []))
  }
}
