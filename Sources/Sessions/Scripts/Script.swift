// SPDX-License-Identifier: Apache-2.0
import Crypto
import RESP

/// A Lua script that Redis runs, atomically.
public final class Script: Sendable, Hashable {
  /// What it does, for errors and help.
  public let name: String
  /// Its text.
  public let source: String
  /// The SHA-1 of its text in lower-case hex, as `EVALSHA` names it.
  public let digest: String
  /// `EVALSHA` and the digest, as a request has them behind its count.
  public let call: [UInt8]

  /// The same for a Redis whose keys may have the former spelling (``KeyLayout``); nil: its keys
  /// have only one.
  public let inTransition: Script?

  /// A script with this text.
  public convenience init(_ name: String, _ source: String) {
    self.init(name, source, inTransition: nil)
  }

  /// A script whose keys had no braces in earlier versions.
  convenience init(movable name: String, _ source: String) {
    self.init(name, source, inTransition: Script(name, LayoutScript.transition + source))
  }

  private init(_ name: String, _ source: String, inTransition: Script?) {
    self.name = name
    self.inTransition = inTransition
    self.source = source
    digest = Array(source.utf8).withUnsafeBytes { Self.digest(of: $0) }
    var call: [UInt8] = []
    call.writeBulk("EVALSHA")
    call.writeBulk(digest)
    self.call = call
  }

  /// How Redis names a script with this text (`eval.c`, `sha1hex`); nothing secret hangs on it.
  public static func digest(of source: UnsafeRawBufferPointer) -> String {
    var hash = Insecure.SHA1()
    hash.update(bufferPointer: source)
    return String(decoding: Hexadecimal.text(hash.finalize()), as: UTF8.self)
  }

  /// Two are the same if their texts are.
  public static func == (left: Script, right: Script) -> Bool { left.digest == right.digest }

  /// By the digest alone.
  public func hash(into hasher: inout Hasher) { hasher.combine(digest) }
}
