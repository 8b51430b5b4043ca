// SPDX-License-Identifier: Apache-2.0
import RESP

/// The start of a web request, as a pure state machine: gets the session's lock or turn, and reads
/// the session.
///
/// The first read runs while the host is asked, and is repeated only if it may be outdated. If the
/// id was replaced during the wait, the request gets that first read, which was made while the id
/// was valid. It never sees data that was stored under the new id.
package struct SessionOpening: Sendable {
  package enum Action: Sendable, Equatable {
    /// Run a copy of ``SessionOpening/read``, and pass its reply to ``readFinished(_:at:)``.
    case read
    /// Pass the host's answer to ``answered(_:at:)``.
    case ask(HostQuestion)
    /// Reply to the client, after giving back a lock or turn that it has no use for.
    case reply(SessionReply, release: HostQuestion?)
  }

  package struct Moment: Sendable {
    package let milliseconds: Int64
    /// How many times any master has been replaced.
    package let masterChangeCount: Int

    package init(milliseconds: Int64, masterChangeCount: Int) {
      (self.milliseconds, self.masterChangeCount) = (milliseconds, masterChangeCount)
    }
  }

  /// How long ago a read may have finished. Logging a user out everywhere changes no session's
  /// version, so comparing versions would not reveal it.
  package static let readAgeMillisecondsMax: Int64 = 250
  /// For this long after an id was replaced, a request with that id counts as concurrent.
  static let supersededMilliseconds: Int64 = 10_000
  private static let failoverPollMilliseconds: Int64 = 100

  private enum Claim {
    case lock(LockWithRead)
    case turn(take: TurnRequest, end: TurnRequest)
  }

  private enum Answer {
    /// An earlier read is still current if its version is in the range.
    case proceed(token: [UInt8]?, versions: ClosedRange<Int64>?)
    /// The turn is to be asked for again after a read, which waits for a master.
    case postponed
    case refused(SessionReply)
  }

  /// The `SESSION.GET`, not started.
  package let read: SessionOperation
  private let claim: Claim
  private let failoverMilliseconds: Int64
  /// When a failover ends the attempts to get the lock. Nil until one has interfered.
  private var outageEndMilliseconds: Int64?
  private var mayPostpone = true
  private var asked: Moment
  private var answer: Answer?
  private var readBegan: Moment
  /// Nil while a read is running.
  private var result: (reply: SessionReply, milliseconds: Int64)?
  /// Whether that read makes a further one unnecessary, whatever it finds.
  private var isReadFinal = false
  /// The last read that found the session under the client's own id.
  private var former: SessionReply?

  /// - Parameter failoverMilliseconds: How long a failover may delay the lock.
  package init(
    _ lock: LockWithRead, read: SessionOperation, failoverMilliseconds: Int64, at now: Moment
  ) {
    (claim, self.read, asked, readBegan) = (.lock(lock), read, now, now)
    self.failoverMilliseconds = failoverMilliseconds
  }

  package init(
    _ turn: TurnOption, read: SessionOperation, _ keys: SessionKeys, at now: Moment,
    random: inout some RandomNumberGenerator
  ) {
    let token = TurnToken(turn.route, turn.target.id, &random)
    let request = { TurnRequest($0, token, session: turn.target.stored, keys) }
    claim = .turn(
      take: request(.take(waitMilliseconds: turn.waitMilliseconds)),
      end: request(.end(savedVersion: nil)))
    (self.read, asked, readBegan, failoverMilliseconds) = (read, now, now, 0)
  }

  package var isForLock: Bool { if case .lock = claim { true } else { false } }

  package var firstActions: [Action] {
    switch claim {
    case .lock(let lock): [.ask(.command(lock.lock)), .read]
    case .turn(let take, _): [.ask(.turn(take)), .read]
    }
  }

  package mutating func readFinished(_ reply: SessionReply, at now: Moment) -> Action? {
    result = (reply, now.milliseconds)
    if reply.field("id") == .null { former = reply }
    return proceed(now)
  }

  package mutating func answered(_ reply: SessionReply, at now: Moment) -> Action? {
    isReadFinal = false
    switch (claim, reply) {
    case (.lock(let lock), _):
      if let wait = nextWait(after: reply, lock.waitMilliseconds, now) {
        return ask(.command(LockTable.waiting(lock.lock, milliseconds: wait)), now)
      }
      let version = reply.field(LockOutcome.versionField)?.integerValue
      let token = reply.field("token")?.bulk
      answer =
        token != nil || reply.errorWord == .noSession
        ? .proceed(token: token, versions: version.map { $0...$0 }) : .refused(reply)
    case (.turn, .error) where reply.errorWord == .lockBusy: answer = .refused(reply)
    case (.turn, .error) where mayPostpone:
      (answer, mayPostpone, isReadFinal) = (.postponed, false, result == nil)
    case (.turn(let take, _), .value(.integer(let version))):
      answer = .proceed(token: take.token.text, versions: version...Int64.max)
    case (.turn(let take, _), _): answer = .proceed(token: take.token.text, versions: 0...Int64.max)
    }
    return proceed(now)
  }

  /// A failover delays the lock's holder too, so the wait begins again afterward. Returns nil if
  /// the lock table's answer is final.
  private mutating func nextWait(after reply: SessionReply, _ wait: Int64, _ now: Moment) -> Int64?
  {
    let isBusy = reply.errorWord == .lockBusy
    guard
      [.noMaster, .uncertain, .unreplicated].contains(reply.errorWord)
        || isBusy && now.masterChangeCount != asked.masterChangeCount
    else { return nil }
    let end = outageEndMilliseconds ?? asked.milliseconds + failoverMilliseconds
    outageEndMilliseconds = end
    let (wait, left) = (max(wait, Self.failoverPollMilliseconds), end - now.milliseconds)
    return left <= 0 ? nil : isBusy ? wait : min(wait, left)
  }

  private mutating func ask(_ question: HostQuestion, _ now: Moment) -> Action {
    (answer, asked) = (nil, now)
    return .ask(question)
  }

  private mutating func proceed(_ now: Moment) -> Action? {
    guard let answer, let (found, finished) = result else { return nil }
    let version = found.field("version")?.integerValue
    switch (answer, claim) {
    case (.refused(let refusal), _): return .reply(refusal, release: nil)
    case (.postponed, .turn(let take, _)) where isReadFinal || version == nil:
      return version == nil ? finish(found, token: nil) : ask(.turn(take.repeated), now)
    case (.postponed, _): break
    case (.proceed(let token, let versions), _):
      let isCurrent =
        now.masterChangeCount == readBegan.masterChangeCount
        && now.milliseconds - finished <= Self.readAgeMillisecondsMax && found.field("id") == .null
        && version.map { versions?.contains($0) == true } == true
      // A lock can be granted after the first read has stopped waiting for a master.
      let hasFailed = version == nil && found.errorWord != .noMaster
      if isReadFinal || isCurrent || hasFailed { return finish(found, token: token) }
    }
    (result, readBegan, isReadFinal) = (nil, now, true)
    return .read
  }

  private func finish(_ found: SessionReply, token: [UInt8]?) -> Action {
    if case .fields = found { return .reply(Self.reply(found, token: token), release: nil) }
    let release: HostQuestion? = token.map { token in
      switch claim {
      case .lock(let lock): .command(lock.unlocking(token))
      case .turn(_, let end): .turn(end)
      }
    }
    guard let former, let age = EndReason.regenerationAge(in: found),
      age < Self.supersededMilliseconds
    else { return .reply(found, release: release) }
    return .reply(Self.reply(former, token: nil, isFormer: true), release: release)
  }

  /// Extends the fields of a read to those of an opened session.
  static func reply(_ read: SessionReply, token: [UInt8]?, isFormer: Bool = false) -> SessionReply {
    guard case .fields(let fields) = read else { return read }
    return .fields(
      fields.prefix(5) + [
        .init("mismatch", read.field("mismatch") ?? .integer(0)),
        .init("token", token.map { .bulk($0) } ?? .null),
        .init("former", .integer(isFormer ? 1 : 0)),
      ])
  }
}
