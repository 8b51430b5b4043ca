// SPDX-License-Identifier: Apache-2.0

extension SessionContext {
  func help(_ reader: inout ArgumentReader) throws(CommandError) -> any SessionWork {
    let name = reader.next()
    let wrapper = SessionRequest.wrapperHelp
    guard !name.isEmpty else {
      return ImmediateReply(reply: .text(SessionCommand.all.map(\.help).joined() + wrapper))
    }
    let spellings = [name, bytes("SESSION.") + name]
    if spellings.contains(where: { $0.withUnsafeBytes(SessionRequest.isWrapper) }) {
      return ImmediateReply(reply: .text(wrapper))
    }
    guard let command = spellings.compactMap({ SessionCommand.named($0) }).first else {
      throw reader.failure("unknown command; omit the argument to list all commands")
    }
    return ImmediateReply(reply: .text(command.help))
  }
}
