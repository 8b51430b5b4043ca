// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  func regenerate(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    let target = target(&reader)
    var grace: Int64?
    var options = LoginOptions()
    var condition = WriteCondition()
    var isLogin = false
    var data: [UInt8]?
    var id: SessionID?
    while let option = try reader.option() {
      switch option {
      case "GRACE": grace = try reader.number(of: option, in: 0...3_600_000, unit: "milliseconds")
      case "ID": id = try reader.givenID()
      case "LOGIN": isLogin = true
      case "DATA", "CLEAR":
        guard data == nil else { throw reader.failure("DATA and CLEAR cannot be combined") }
        data = option == "DATA" ? try reader.value(of: option) : []
      default:
        if try condition.read(option, &reader) { continue }
        guard try options.read(option, &reader, configuration) else {
          throw reader.unknown(
            "GRACE, LOGIN, DATA, CLEAR, VERSION, TOKEN, ID, " + LoginOptions.names)
        }
      }
    }
    try options.validate(reader)
    guard !isLogin || !options.user.isEmpty else { throw reader.failure("LOGIN requires USER") }
    if let data, let tooBig = tooBig(data) { throw tooBig }
    guard let target else { return ImmediateReply(reply: .noSession) }
    let new = self.target(id ?? SessionID(random: &random), reader)
    let given = id.map {
      GivenID($0, replacing: target.id, user: options.user, data: data, run: nonce(&random))
    }
    // A login's data is usually small. Compressing large data here would stall other clients.
    let stored = data.map {
      reader.stored(
        $0, of: new.stored, configuration,
        isCompressed: $0.count < Self.largeDataBytesMin)
    }
    let request = SessionRegenerate.Request(
      options: options, condition: condition, data: stored,
      graceMilliseconds: grace ?? (options.user.isEmpty ? configuration.graceMilliseconds : 0),
      // One nonce is enough: the plaintext never changes, and each old id has its own key.
      sealNonce: (0..<12).map { _ in UInt8.random(in: 0...255, using: &random) },
      nonce: given?.fingerprint ?? nonce(&random), epoch: nonce(&random),
      loginNonce: isLogin ? given?.fingerprint ?? nonce(&random) : nil)
    return SessionRegenerate(
      target, self, new: new, request, given: given,
      version: condition.requiredVersion(of: target, self))
  }
}
