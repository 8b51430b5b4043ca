// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What a Lua script may do, judging by the words in its source. A word in a comment counts too.
struct ScriptSource {
  private let lowercased: [UInt8]

  /// - Parameter bytes: Bytes that contain the source.
  init(_ bytes: some Sequence<UInt8>) { lowercased = bytes.map { $0 | 0x20 } }

  /// Whether the script can build an error reply: directly, or by returning decoded data.
  var mayImitateErrors: Bool {
    mentions("err") || mentions("assert") || mentions("cjson") || mentions("cmsgpack")
  }

  /// A node that rejects writes still executes `PUBLISH`.
  func mayPublish(_ call: RequestArguments) -> Bool {
    mentions("publish")
      || (0..<call.count).contains { call.matches($0, "PUBLISH") || call.matches($0, "SPUBLISH") }
  }

  /// Whether `reply` is Redis' own rejection of this call, so that the script has had no effect.
  /// Redis rejects a script's first write or none (`script.c`, `scriptVerifyWriteCommandAllow`).
  func proves(
    _ rejection: ServerReply.Rejection, in reply: UnsafeRawBufferPointer, to call: RequestArguments
  ) -> Bool {
    if rejection.isWritesOnly, mayPublish(call) { return false }
    guard mayImitateErrors else { return true }
    // Redis adds the script's digest to an error that was raised, but not to one that was returned.
    // Without `error` and `assert`, such an error comes from `redis.call`.
    guard rejection.isWritesOnly, !mayRaiseErrors, let script = call.argument(1) else {
      return false
    }
    let digest =
      ScriptDigest(calledBy: call) == nil
      ? Array(Script.digest(of: script).utf8) : script.map { $0 | 0x20 }
    return reply.firstRange(of: digest) != nil
      && !(2..<call.count).contains { call[$0].firstRange(of: digest) != nil }
  }

  private var mayRaiseErrors: Bool {
    mentions("assert") || ranges(of: "error").count > ranges(of: "error_reply").count
  }

  private func mentions(_ word: String) -> Bool {
    lowercased.firstRange(of: Array(word.utf8)) != nil
  }

  private func ranges(of word: String) -> [Range<Int>] {
    lowercased.ranges(of: word.utf8.map { $0 | 0x20 })
  }
}
