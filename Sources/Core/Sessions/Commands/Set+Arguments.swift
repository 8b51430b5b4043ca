// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON
import RESP

extension SessionSet {
  /// The options that concern the other requests of the session.
  struct Parallel: Sendable {
    var route: AppRoute?
    /// The route as operators may see it. It is decoded only if it is reported.
    var label: [UInt8]?
    /// The turn that a successful write ends.
    var turn: TurnToken?
    /// How long a change waits for another request's lock. Nil if it ignores the lock.
    var waitMilliseconds: Int64?
    /// The client repeats the save if the session is still locked.
    var waitsLater = false
    var isDryRun = false
    /// The key of a conflict that the client has found itself, in data that is not JSON.
    var overlap: [UInt8]?
  }
}

extension SessionContext {
  func set(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    let data = reader.next()
    if let tooBig = tooBig(data) { throw tooBig }
    var (condition, parallel) = (WriteCondition(), SessionSet.Parallel())
    var (keepsTTL, unlocks, isChecked) = (false, false, false)
    var base: [UInt8]?
    var saveID: [UInt8]?
    var exemptNames: Set<ArraySlice<UInt8>> = []
    while let option = try reader.option() {
      if try condition.read(option, &reader) { continue }
      switch option {
      case "KEEPTTL": keepsTTL = true
      case "UNLOCK": unlocks = true
      case "MERGE": base = try reader.value(of: option)
      case "CHECK": isChecked = true
      case "LASTWINS": exemptNames = try names(&reader, option)
      case "DRYRUN": parallel.isDryRun = true
      case "NONCE": saveID = try reader.nonce()
      case "ROUTE": parallel.route = try reader.route(of: option)
      case "LABEL": parallel.label = try reader.value(of: option)
      case "WAIT": parallel.waitMilliseconds = try reader.wait()
      case "LATER": parallel.waitsLater = try reader.waitsLater()
      case "OVERLAP": parallel.overlap = try reader.value(of: option)
      default:
        throw reader.unknown(
          "VERSION, TOKEN, KEEPTTL, MERGE, UNLOCK, CHECK, LASTWINS, DRYRUN, NONCE, ROUTE, LABEL, "
            + "WAIT, LATER, OVERLAP")
      }
    }
    guard base == nil || condition.version != nil else {
      throw reader.failure("MERGE requires VERSION")
    }
    guard base != nil || !isChecked else { throw reader.failure("CHECK requires MERGE") }
    guard isChecked || !parallel.isDryRun && exemptNames.isEmpty else {
      throw reader.failure("DRYRUN and LASTWINS require CHECK")
    }
    guard !unlocks || !condition.token.isEmpty || condition.turn != nil else {
      throw reader.failure("UNLOCK requires TOKEN")
    }
    guard !unlocks || !parallel.isDryRun else {
      throw reader.failure("DRYRUN and UNLOCK cannot be combined")
    }
    guard let target else { return ImmediateReply(reply: .noSession) }
    if unlocks, let turn = condition.turn { (parallel.turn, unlocks) = (turn, false) }
    let stored = reader.stored(data, of: target.stored, configuration)
    let nonce =
      saveID.map { SessionSet.nonce(from: $0, of: target.id, data: []) }
      ?? (unlocks
        ? SessionSet.nonce(from: condition.token, of: target.id, data: data)
        : SessionSet.nonce(&random))
    let time = CurrentTime(unixSeconds: Double(reader.unixMilliseconds) / 1000)
    let check = isChecked ? SaveCheck(time: time, exemptNames: exemptNames) : nil
    return SessionSet(
      target, self, nonce: nonce, stored,
      version: condition.requiredVersion(of: target, self), token: condition.token,
      unlocks: unlocks, slides: !keepsTTL,
      merge: base.map { SessionMerge(base: $0, data: data, stored: stored, check: check) },
      parallel: parallel)
  }

  private func names(
    _ reader: inout ArgumentReader, _ option: String
  ) throws(CommandError) -> Set<ArraySlice<UInt8>> {
    let json = try reader.value(of: option)
    guard json.count <= 1 << 16, JSONScanner.value(json, .init())?.first == UInt8(ascii: "[") else {
      throw reader.failure("\(option) must be a JSON array of at most 64 KiB")
    }
    return Set(JSONScanner.tokens(json).compactMap { JSONScanner.string(Array($0), .init()) })
  }
}
