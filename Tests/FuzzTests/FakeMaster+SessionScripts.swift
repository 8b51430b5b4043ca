// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP

extension FakeMaster {
  /// Makes the master check arities, and answer the session scripts with `reply`.
  func answerSessionScripts(_ reply: @escaping (_ command: [String]) -> RESPValue?) {
    checksArity = true
    digest = { ScriptReplies.digests[$0] ?? FakeConnection.digest(of: $0) }
    scriptAnswer = { command in
      reply(command).map { value in
        var bytes: [UInt8] = []
        bytes.write(value, .two)
        return bytes
      }
    }
  }
}
