// SPDX-License-Identifier: Apache-2.0
import Cryptography
import RESP

/// A Lua script for Redis.
package final class Script: Sendable, Hashable {
  /// A short name for diagnostics.
  package let name: String
  /// The Lua source.
  package let source: String
  /// The SHA-1 of the source in lowercase hex, for `EVALSHA`.
  package let digest: String
  /// The encoded arguments `EVALSHA` and the digest.
  package let call: [UInt8]

  /// Creates a script from its source.
  package init(_ name: String, _ source: String) {
    self.name = name
    self.source = source
    digest = Array(source.utf8).withUnsafeBytes { Self.digest(of: $0) }
    var call: [UInt8] = []
    call.writeBulk("EVALSHA")
    call.writeBulk(digest)
    self.call = call
  }

  /// The digest by which Redis names this source (`sha1hex` in `eval.c`). It protects no secret.
  package static func digest(of source: UnsafeRawBufferPointer) -> String {
    String(decoding: Hexadecimal.text(Digest.sha1(source)), as: UTF8.self)
  }

  /// Scripts are equal if their sources are.
  package static func == (left: Script, right: Script) -> Bool { left.digest == right.digest }

  /// Hashes the digest.
  package func hash(into hasher: inout Hasher) { hasher.combine(digest) }
}
