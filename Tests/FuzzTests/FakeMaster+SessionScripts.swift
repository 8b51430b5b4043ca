// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions

extension FakeMaster {
  /// Makes the master check arities, and answer the session scripts with `reply`.
  func answerSessionScripts(_ reply: @escaping (_ command: [String]) -> RESPValue?) {
    checksArity = true
    digest = { Array($0.utf8).withUnsafeBytes(Script.digest) }
    scriptAnswer = { command in
      reply(command).map { value in
        var bytes: [UInt8] = []
        bytes.write(value, .two)
        return bytes
      }
    }
  }
}
