// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import HoldfastClient

@Suite struct MayHaveRunTests {
  @Test(arguments: [
    ("TOOBIG the command was executed, and its reply is larger than the 1024 bytes", true),
    ("TOOBIG the data have 2048 bytes; at most 1024 are kept", false),
    ("TOOBIG an argument of 2097152 bytes exceeds Redis' proto-max-bulk-len", false),
  ])
  func tooBigMayHaveRunOnlyIfItIsAboutTheReply(reply: String, mayHaveRun: Bool) {
    #expect(HoldfastError(reply: reply).mayHaveRun == mayHaveRun)
  }

  @Test func anUnreplicatedWriteIsAnOutage() {
    let error = HoldfastError(reply: "UNREPLICATED no replica confirmed the write")
    #expect(error.isTemporary && error.mayHaveRun)
  }
}
