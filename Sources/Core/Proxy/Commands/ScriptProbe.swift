// SPDX-License-Identifier: Apache-2.0
import RESP

/// A command without any effect whose reply shows whether Redis really rejected a script.
///
/// The script's own error cannot show that: a script can write and then return any text.
struct ScriptProbe {
  enum Claim {
    case rejected(ServerReply.Rejection)
    /// The script is not loaded, and this command loads it.
    case missing(ScriptDigest, load: [UInt8])
  }

  let claim: Claim
  private(set) var command: [UInt8] = []

  /// Makes the probe for a call of `EVAL`, `EVALSHA`, `FCALL` or one of their `_RO` forms.
  ///
  /// - Parameter source: The script's source, if that is known.
  init(_ claim: Claim, call: RequestArguments, source: ScriptSource?) {
    self.claim = claim
    let script = call.argument(1).map { Array($0) } ?? []
    switch claim {
    case .missing: command.writeCommand([Array("SCRIPT".utf8), Array("EXISTS".utf8), script])
    case .rejected(let rejection) where rejection.isWritesOnly && source?.mayPublish(call) == false:
      // Redis rejects a script's first write or none, so the script has had no effect if the node
      // rejects writes. The probe's TTL is invalid, so it never changes the key.
      command.writeCommand([Array("EXPIRE".utf8), Self.key(of: call), Array("never".utf8)])
    case .rejected(.masterDown):
      // Redis checks this for a script only after its arguments, but for a read before them.
      command.writeCommand([Array("EXISTS".utf8), Self.key(of: call)])
    case .rejected:
      // The same call with a missing key never runs. It gets the same rejection only if Redis
      // rejects this script before starting it (`server.c`, `processCommand`).
      command.writeCommand([Array(call[0]), script, Array("1".utf8)])
    }
  }

  func isConfirmed(by reply: UnsafeRawBufferPointer) -> Bool {
    switch claim {
    case .rejected(let rejection): ServerReply.rejection(reply, isScript: false) == rejection
    case .missing: reply.elementsEqual("*1\r\n:0\r\n".utf8)
    }
  }

  /// Prefers the script's first key, which an ACL is known to allow.
  private static func key(of call: RequestArguments) -> [UInt8] {
    guard let count = call.integer(2), count > 0, let key = call.argument(3) else {
      return Array("holdfast:probe".utf8)
    }
    return Array(key)
  }
}
