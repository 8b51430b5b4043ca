// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func set(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    let data = reader.next()
    if let tooBig = tooBig(data) { throw tooBig }
    var condition = WriteCondition()
    var (keepsTTL, unlocks) = (false, false)
    var base: [UInt8]?
    while let option = try reader.option() {
      if option == "KEEPTTL" {
        keepsTTL = true
      } else if option == "UNLOCK" {
        unlocks = true
      } else if option == "MERGE" {
        base = try reader.value(of: option)
      } else if try !condition.read(option, &reader) {
        throw reader.unknown("VERSION, TOKEN, KEEPTTL, MERGE, UNLOCK")
      }
    }
    guard base == nil || condition.version != nil else {
      throw reader.failure("MERGE requires VERSION")
    }
    guard !unlocks || !condition.token.isEmpty else {
      throw reader.failure("UNLOCK requires TOKEN")
    }
    guard let target else { return ImmediateReply(reply: .noSession) }
    let stored = reader.stored(data, of: target.stored, configuration)
    let nonce =
      unlocks
      ? SessionSet.nonce(releasing: condition.token, of: target.id, data: data)
      : SessionSet.nonce(&random)
    return SessionSet(
      target, self, nonce: nonce, stored,
      version: condition.requiredVersion(of: target, self), token: condition.token,
      unlocks: unlocks, slides: !keepsTTL,
      merge: base.map { SessionMerge(base: $0, data: data, stored: stored) })
  }
}
