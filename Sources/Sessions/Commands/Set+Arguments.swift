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
    var keepsTTL = false
    var base: [UInt8]?
    while let option = try reader.option() {
      if option == "KEEPTTL" {
        keepsTTL = true
      } else if option == "MERGE" {
        base = try reader.value(of: option)
      } else if try !condition.read(option, &reader) {
        throw reader.unknown("VERSION, TOKEN, KEEPTTL, MERGE")
      }
    }
    guard base == nil || condition.version != nil else {
      throw reader.failure("MERGE requires VERSION")
    }
    guard let target else { return ImmediateReply(reply: .noSession) }
    let stored = reader.stored(data, of: target.stored, configuration)
    return SessionSet(
      target, self, nonce: SessionSet.nonce(&random), stored,
      version: condition.requiredVersion(of: target, self, reader), token: condition.token,
      slides: !keepsTTL,
      merge: base.map { SessionMerge(base: $0, data: data, stored: stored) })
  }
}
