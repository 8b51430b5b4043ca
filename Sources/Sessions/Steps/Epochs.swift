// SPDX-License-Identifier: Apache-2.0
import RESP

/// The epochs that a session lives by. They are in other hash slots than the session, so they are
/// read first, and handed to its script.
///
/// A session that fits them lived when they were read, which is while its command was under way.
/// A session that does not fit is dead only if they are the same afterwards: a logout that spares
/// it may have come in between.
struct Epochs: Sendable {
  /// Whose epoch is wanted; nil: nobody's.
  var user: [UInt8]?
  /// That user's epoch; nil: not read, empty: there is none.
  var ofUser: [UInt8]?
  var global = GlobalEpoch()
  /// The user's epoch as Redis has it, if ``PendingEpochs`` was applied to ``ofUser``.
  var storedOfUser: [UInt8]?

  /// As scripts take them.
  var arguments: [[UInt8]] { [global.value ?? [], ofUser ?? []] }

  /// What the next commands need not ask for.
  var hint: SessionHint? {
    global.askedMilliseconds.map { _ in SessionHint(stored: [], globalEpoch: global) }
  }

  func isKnown(at now: Int64) -> Bool { global.isFresh(at: now) && (user == nil || ofUser != nil) }

  func isSame(as other: Epochs) -> Bool { user == other.user && arguments == other.arguments }

  /// Another master may have other ones.
  mutating func forget() { self = Epochs(user: user) }

  /// Asks for the user's epoch, where keys have braces; `withGlobal`: also for that of all users,
  /// and for the layout.
  func call(_ keys: SessionKeys, withGlobal: Bool = true) -> RedisCall {
    let names =
      (user.map { [keys.epoch(ofUser: $0)] } ?? [])
      + (withGlobal ? [keys.globalEpoch, keys.layout] : [])
    return .command("MGET", names)
  }

  /// The same for keys of either spelling. The replies' elements together are those of that call.
  func calls(_ keys: SessionKeys) -> [RedisCall] {
    guard let user, global.layout != .braces else { return [call(keys)] }
    return [.command("MGET", movable: [keys.epoch(ofUser: user)]), Epochs().call(keys)]
  }

  /// Takes the reply to ``call(_:withGlobal:)``. False: it is none.
  mutating func receive(_ reply: RESPValue, withGlobal: Bool = true, askedMilliseconds: Int64)
    -> Bool
  {
    guard var values = reply.elements?.map(\.bulk)[...],
      values.count == (user == nil ? 0 : 1) + (withGlobal ? 2 : 0)
    else { return false }
    if user != nil { ofUser = values.removeFirst() ?? [] }
    if withGlobal {
      global = GlobalEpoch(
        value: values.removeFirst(), layout: values.removeFirst(),
        askedMilliseconds: askedMilliseconds)
    }
    return true
  }
}

extension Procedure {
  /// How often a session is asked anew because epochs have changed, or it was frozen.
  static var asksMax: Int { 200 }
  /// A regeneration ends within a few round trips, and a pause lasts until the shard's next tick.
  private static var quickAsksMax: Int { 10 }

  /// Reads the epoch of all users, and that of one user.
  mutating func readEpochs(
    of user: [UInt8]?, along calls: [RedisCall] = [], then next: @escaping Then<[RESPValue]>
  ) -> SessionStep {
    (flow.epochs.user, flow.epochs.ofUser, flow.epochs.storedOfUser) = (user, nil, nil)
    let (asked, reads) = (flow.nowMilliseconds, flow.epochs.calls(keys))
    let count = reads.count
    return send(reads + calls) { work, replies in
      let values = RESPValue.array(replies.prefix(count).flatMap { $0.elements ?? [] })
      guard work.flow.epochs.receive(values, askedMilliseconds: asked) else { return .unexpected }
      let pending = work.context.pendingEpochs
      if !pending.isEmpty {
        let session = work.target?.stored
        pending.apply(to: &work.flow.epochs, session: session)
      }
      return next(&work, Array(replies.dropFirst(count)))
    }
  }

  /// The same, unless they were read in this command.
  mutating func knowEpochs(of user: [UInt8]?, then next: @escaping Next) -> SessionStep {
    if flow.epochs.user == user, flow.epochs.isKnown(at: flow.nowMilliseconds) {
      return next(&self)
    }
    return readEpochs(of: user) { work, _ in next(&work) }
  }

  /// For a command that needs no epoch: a host that has only such commands learns the layout too.
  mutating func knowLayout(then next: @escaping Next) -> SessionStep {
    flow.epochs.global.layout == .braces ? next(&self) : knowEpochs(of: nil, then: next)
  }

  /// Runs a script about one session, with the epochs that the session lives by. One that an epoch
  /// has ended is told as `NONE`.
  ///
  /// - Parameter call: Makes the call; its arguments begin with those of the epochs.
  mutating func ask(
    _ call: @escaping @Sendable (Epochs) -> RedisCall, then next: @escaping Then<ScriptAnswer>
  ) -> SessionStep {
    knowEpochs(of: flow.epochs.user) { $0.ask(call, tries: 1, then: next) }
  }

  private mutating func ask(
    _ call: @escaping @Sendable (Epochs) -> RedisCall, tries: Int,
    then next: @escaping Then<ScriptAnswer>
  ) -> SessionStep {
    guard tries <= Self.asksMax else { return .contended }
    let used = flow.epochs
    return run(call(used)) { work, answer in
      if answer.word == .wait {
        guard tries >= Self.quickAsksMax else {
          return work.ask(call, tries: tries + 1, then: next)
        }
        return work.pause(milliseconds: 2) { $0.ask(call, tries: tries + 1, then: next) }
      }
      guard answer.word == .epoch else { return next(&work, answer) }
      return work.readEpochs(of: answer.bytes(0)) { work, _ in
        work.flow.epochs.isSame(as: used)
          ? next(&work, .loggedOut) : work.ask(call, tries: tries + 1, then: next)
      }
    }
  }

  /// Tells `sessions:active` of an expiry that a script has slid.
  func activating(_ stored: [UInt8], after answer: ScriptAnswer) -> [RedisCall] {
    guard let times = answer.rest.last?.elements?.compactMap(\.clampedInteger), times.count == 2
    else { return [] }
    return [context.prolonging(stored, at: times[0], until: times[1])]
  }
}
