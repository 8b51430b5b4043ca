// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Whole reads and writes on a blocking file descriptor.
package enum Descriptor {
  /// Reads to the end of the input, but at most `bytesMax` bytes. After a failure, returns its
  /// `errno` and the bytes that preceded it.
  package static func read(_ descriptor: CInt, bytesMax: Int) -> (bytes: [UInt8], error: CInt?) {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 16 << 10)
    while bytes.count < bytesMax {
      let wanted = min(chunk.count, bytesMax - bytes.count)
      let count = Glibc.read(descriptor, &chunk, wanted)
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { return (bytes, count < 0 ? errno : nil) }
      bytes += chunk.prefix(count)
    }
    return (bytes, nil)
  }

  /// Returns whether all bytes were written. A failure sets `errno`.
  @discardableResult package static func write(_ bytes: [UInt8], to descriptor: CInt) -> Bool {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { return false }
      rest = rest.dropFirst(count)
    }
    return true
  }
}
