// SPDX-License-Identifier: Apache-2.0

extension SessionContext {
  func help(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let name = reader.next()
    let all = SessionCommand.all
    guard !name.isEmpty else { return ImmediateReply(reply: .text(all.map(\.help).joined())) }
    let prefixed = SessionCommand.named(name) ?? .named(Array("SESSION.".utf8) + name)
    guard let prefixed else {
      throw reader.failure("unknown command; omit the argument to list all commands")
    }
    return ImmediateReply(reply: .text(prefixed.help))
  }
}
