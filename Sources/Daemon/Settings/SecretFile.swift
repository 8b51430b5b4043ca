// SPDX-License-Identifier: Apache-2.0

import Synchronization
import Wording

/// A file that holds one secret, reread when it changes.
package final class SecretFile: Sendable {
  /// The file's path.
  package let path: String

  private struct Cached {
    let stamp: Files.Stamp
    let secret: String
  }

  private static let bytesMax = 64 * 1024
  private let cached = Mutex<Cached?>(nil)

  /// Nothing is read yet.
  package init(_ path: String) {
    self.path = path
  }

  /// The content without a byte order mark and one trailing newline.
  ///
  /// Throws a ``SecretFileError`` when it cannot be read, is empty, over 64 KiB or not Unicode.
  package func read(followsLink: Bool = true) throws(SecretFileError) -> String {
    do throws(Files.Failure) {
      return try cached.withLock { cached throws(Files.Failure) in
        let stamp = try Files.stamp(path)
        if let cached, cached.stamp == stamp { return cached.secret }
        let (bytes, readStamp) = try Files.read(
          path, followsLink: followsLink, bytesMax: Self.bytesMax)
        let secret = try Self.secret(of: bytes)
        cached = Cached(stamp: readStamp, secret: secret)
        return secret
      }
    } catch {
      throw SecretFileError(path: path, reason: error.reason)
    }
  }

  private static func secret(of bytes: [UInt8]) throws(Files.Failure) -> String {
    guard let secret = FileText.secret(bytes) else { throw Files.Failure("File is not UTF-8 text") }
    guard !secret.isEmpty else { throw Files.Failure("File is empty") }
    return secret
  }
}

/// Why a secret could not be read; names the file, never its content.
package struct SecretFileError: Error, Sendable, Equatable, CustomStringConvertible {
  /// The file.
  package let path: String
  /// A description, as from `strerror(3)`.
  package let reason: String

  /// Path and reason.
  package var description: String { "\(path): \(reason)" }
}
