// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Proxy

@Suite struct ErrorReplyTests {
  @Test("A quoted Redis error does not double the punctuation")
  func quotedError() {
    #expect(
      ErrorReply.noMaster("10.0.0.1:6379: user is disabled.")
        == "NOMASTER 10.0.0.1:6379: user is disabled; nothing was executed")
    #expect(
      ErrorReply.noMaster("a: required.; no sentinel (b: disabled., c: disabled.)")
        == "NOMASTER a: required; no sentinel (b: disabled, c: disabled); nothing was executed")
  }

  @Test("A refused subcommand is named as commands.allow expects it")
  func refusedSubcommand() {
    #expect(
      ErrorReply.refused("CONFIG SET", "why")
        == "DENIED CONFIG SET is not allowed: why; to allow it, add CONFIG|SET to commands.allow")
  }

  @Test("An oversized reply keeps the prefix from which clients learn that the command ran")
  func oversizedReply() {
    #expect(ErrorReply.replyTooLarge(bytesMax: 1).hasPrefix("TOOBIG the command was executed"))
  }
}
