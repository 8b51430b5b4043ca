// SPDX-License-Identifier: Apache-2.0
import RESP

// The commands with which a web request opens and saves its session. The daemon does the waiting.
extension HoldfastClient {
  struct Opened {
    let session: Session
    /// The lock or turn, if one was taken.
    var token: LockToken?
    /// Whether the data is from before a wait, during which another request changed the id.
    var isFormer = false
  }

  /// What makes a save fail rather than overwrite another request's change.
  struct Check {
    let exemptKeys: [String]
    let lockWait: Duration
    let route: String
    /// The route as operators may see it.
    let label: String
    let report: Report
  }

  /// Receives the daemon's `LOCKBUSY`, whose text ``HoldfastError`` does not keep.
  typealias Report = @Sendable (String) -> Void

  private static let turnWait = Duration.seconds(5)

  func open(_ id: SessionID, address: String?, takingTurnOf route: String) async throws -> Opened {
    try await open(waiting: Self.turnWait) { wait in
      var words = Words("SESSION.GET", id.text, "REASON", "SLIDE", Self.slideSeconds, "TURN", route)
      words.add("IP", address)
      words.add("NOWAIT", if: wait == nil)
      return words
    }
  }

  /// - Parameter label: The route as operators may see it.
  func open(
    _ id: SessionID, address: String?, lockingFor ttl: Duration, wait: Duration, label: String,
    report: @escaping Report
  ) async throws -> Opened {
    try await releasingIfCancelled(id, token: \.token) { [self] in
      try await open(waiting: wait, report: report) { now in
        var words = Words("SESSION.LOCK", id.text, "TTL", "\(ttl.milliseconds)", "LABEL", label)
        words.all += Self.waitOptions(now, of: wait)
        words.all += Words("NONCE", SessionID.random().text, "OPEN", "SLIDE", Self.slideSeconds).all
        words.add("IP", address)
        return words
      }
    }
  }

  private func open(
    waiting wait: Duration, report: Report = { _ in }, _ command: (Duration?) -> Words
  ) async throws -> Opened {
    let reply = try await observed(command(wait).all) {
      Self.endingProtection(try await send(waiting: wait, report, command))
    }
    let fields = reply.fields(ReplyFields.opened)
    return Opened(
      session: try Self.session(reply), token: fields?["token"]?.text.map { LockToken(text: $0) },
      isFormer: fields?["former"]?.integerValue == 1)
  }

  /// Merges a request's changes into its session, and releases the lock or turn of `token`.
  func save(
    _ id: SessionID, _ data: [UInt8], base: [UInt8], version: Int64, token: LockToken?,
    check: Check?
  ) async throws {
    var words = Words("SESSION.SET", id.text)
    words.all += [data] + Words("VERSION", "\(version)", "MERGE").all + [base]
    words.add("NONCE", SessionID.random().text)
    words.add("TOKEN", token?.text)
    words.add("UNLOCK", if: token != nil)
    guard let check else { return _ = try await command(words.all, isRepeatable: true) }
    let keys = check.exemptKeys.map { String(decoding: JSONObject.quoted($0), as: UTF8.self) }
    words.all += Words("CHECK", "LASTWINS", "[\(keys.joined(separator: ","))]").all
    words.all += Words("ROUTE", check.route, "LABEL", check.label).all
    _ = try await observed(words.all) {
      let command = { (wait: Duration?) in
        var words = words
        words.all += Self.waitOptions(wait, of: check.lockWait)
        return words
      }
      do {
        return try await send(waiting: check.lockWait, check.report, command)
      } catch HoldfastError.connectionLost {
        // The nonce makes another attempt safe, and only its reply tells the outcome.
        return try await send(waiting: check.lockWait, check.report, command)
      }
    }
  }

  /// - Parameter wait: Nil for the first attempt, which leaves the `total` wait to the second.
  private static func waitOptions(_ wait: Duration?, of total: Duration) -> [[UInt8]] {
    guard let wait else { return Words("WAIT", "0", "LATER", "\(total.milliseconds)").all }
    return Words("WAIT", "\(wait.milliseconds)").all
  }

  /// Sends a command without a wait first, so that only a command that has to wait occupies one of
  /// the connections for waiters.
  ///
  /// - Parameter command: Gets nil for that first attempt.
  private func send(waiting wait: Duration, _ report: Report, _ command: (Duration?) -> Words)
    async throws -> RESPValue
  {
    var reply = try await send(command(wait > .zero ? nil : .zero).all, true)
    if wait > .zero, case .error(let text) = reply,
      ["the lock is held", "another request has the turn"].contains(where: {
        text.hasPrefix("\(ErrorWord.lockBusy) \($0)")
      })
    {
      reply = try await send(command(wait).all, true, waiting: wait)
    }
    if case .error(let text) = reply, ErrorWord(of: text) == .lockBusy { report(text) }
    return reply
  }
}
