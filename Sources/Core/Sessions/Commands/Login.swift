// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func login(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let user = try reader.user(configuration)
    guard let outcome = reader.keyword(["OK", "FAIL"]) else {
      throw reader.failure("the login result must be OK or FAIL")
    }
    var address: Address?
    while let option = try reader.option() {
      guard option == "IP" else { throw reader.unknown("IP") }
      address = try reader.address()
    }
    let login = Login(
      user: user, isSuccess: outcome == "OK", address: address, nonce: nonce(&random))
    return SessionLogin(self, login)
  }
}

struct Login: Sendable {
  let user: [UInt8]
  let isSuccess: Bool
  var address: Address?
  let nonce: [UInt8]

  var namespace: Namespace { Namespace(ofUser: user) }
}

/// `SESSION.LOGIN`. It does not restart after a failover, because the rankings would count twice.
///
/// `SESSION.LOGIN` counts failures for at most 50,000 names per day that have neither sessions nor
/// recent logins.
struct SessionLogin: Procedure {
  var flow: Flow<Self>
  private let login: Login

  init(_ context: SessionContext, _ login: Login) {
    flow = Flow(context, canRestart: false)
    self.login = login
  }

  mutating func begin() -> SessionStep {
    countLogin(login) { work, counted in
      let result = SessionReply.map([("ok", counted.answer[0]), ("fail", counted.answer[1])])
      guard !work.login.isSuccess else { return .reply(result) }
      work.flow.outcome = result
      let user = Namespace.split(user: work.login.user).user
      return work.send(work.ranking("users", user, counted.day)) { work, _ in
        let address = work.login.address.map { bytes($0.siteText) }
        return work.reply(result, after: work.ranking("addresses", address, counted.day))
      }
    }
  }

  /// A ranking stores no result for retries, which would take one key per login during a flood.
  private func ranking(_ kind: String, _ name: [UInt8]?, _ day: Day) -> [RedisCall] {
    guard let name else { return [] }
    var call = RedisCall(
      .script(
        StatisticsScript.rank, keys: [keys.failures(of: kind, on: day.text, in: login.namespace)],
        arguments: [name, context.statisticsMilliseconds]), replay: .once, isWrite: true)
    call.acknowledgesWrite = false
    return [call.optional]
  }
}

extension Procedure {
  /// Maximum number of earlier days that are searched for a user.
  private static var daysMax: Int64 { 31 }

  /// Reads the current day from Redis' clock, together with other calls.
  mutating func readDay(
    along calls: [RedisCall] = [],
    then next: @escaping @Sendable (inout Self, Day, [RESPValue]) -> SessionStep
  ) -> SessionStep {
    send([.command("TIME", [])] + calls) { work, replies in
      guard let seconds = replies[0].elements?.first?.clampedInteger, seconds >= 0 else {
        return .unexpected
      }
      return next(&work, Day(number: Int(seconds / 86_400)), Array(replies.dropFirst()))
    }
  }

  /// Counts a login, and passes the user's counts for today.
  mutating func countLogin(
    _ login: Login, then next: @escaping Then<(day: Day, answer: ScriptAnswer)>
  ) -> SessionStep {
    let own = [keys.index(ofUser: login.user), keys.epoch(ofUser: login.user)]
    return readDay(along: [.command("EXISTS", own)]) { work, day, replies in
      let hasKeys = replies != [.integer(0)]
      return work.run(work.counting(login, on: day, hasKeys: hasKeys, wasHere: nil)) {
        guard $1.word == .more else { return next(&$0, (day, $1)) }
        return $0.countWithEarlierDays(login, on: day, hasKeys: hasKeys, then: next)
      }
    }
  }

  /// Counts a login whose first attempt returned `MORE`.
  mutating func countWithEarlierDays(
    _ login: Login, on day: Day, hasKeys: Bool,
    then next: @escaping Then<(day: Day, answer: ScriptAnswer)>
  ) -> SessionStep {
    send(readingEarlierDays(about: login.user, before: day)) { work, replies in
      let wasHere = replies.contains(.integer(1))
      return work.run(work.counting(login, on: day, hasKeys: hasKeys, wasHere: wasHere)) {
        next(&$0, (day, $1))
      }
    }
  }

  private func readingEarlierDays(about user: [UInt8], before day: Day) -> [RedisCall] {
    (0..<Int(min(context.configuration.statisticsDays, Self.daysMax))).map { back in
      let earlier = Day(number: max(0, day.number - back - 1))
      let key = keys.logins(on: earlier.text, in: Namespace(ofUser: user))
      return .command("HEXISTS", [key, bytes("ok:") + user])
    }
  }

  func counting(_ login: Login, on day: Day, hasKeys: Bool, wasHere: Bool?) -> RedisCall {
    let key = keys.logins(on: day.text, in: login.namespace)
    return RedisCall(
      StatisticsScript.login, [key, keys.once(login.nonce, beside: key)],
      [
        login.user, bytes(login.isSuccess ? "ok" : "fail"),
        bytes(context.configuration.countedUsersMax), context.statisticsMilliseconds,
        context.tombstone, flag(hasKeys), wasHere.map(flag) ?? [],
      ])
  }
}

extension SessionContext {
  fileprivate var statisticsMilliseconds: [UInt8] {
    bytes(configuration.statisticsDays * 86_400_000)
  }
}
