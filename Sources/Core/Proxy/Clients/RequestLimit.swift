// SPDX-License-Identifier: Apache-2.0
import RESP

/// The size limit that a rejected request exceeded.
struct RequestLimit {
  /// A setting's name, or a description of a fixed limit.
  let name: String
  /// The limit's value with its unit.
  let amount: String

  /// Nil if the request is malformed rather than too large.
  ///
  /// Redis' error texts do not distinguish the two, so the request is scanned again without limits.
  /// This keeps the distinction out of the scanner's hot path.
  @inline(never)
  init?(
    _ error: ProtocolError, in bytes: UnsafeRawBufferPointer, from offset: Int,
    limits configured: ScanLimits, isUnauthenticated: Bool
  ) {
    var scanner = RequestScanner(
      limits: ScanLimits(
        bulkBytesMax: .max, elementsMax: .max, frameBytesMax: .max, lineBytesMax: .max))
    let expected = error
    do throws(ProtocolError) {
      _ = try scanner.next(in: bytes, from: offset)
    } catch {
      if error == expected { return nil }
    }
    let limits = isUnauthenticated ? Client.restrictedLimits : configured
    let isInline = expected.message.hasSuffix("inline request")
    let line = bytes[offset...].prefix { $0 != UInt8(ascii: "\n") }
    if isInline, line.count > limits.lineBytesMax {
      name = "the limit for inline requests"
      amount = "\(limits.lineBytesMax) bytes"
    } else if isInline || expected.message.hasSuffix("multibulk length") {
      name = isUnauthenticated ? "the limit before AUTH" : "limits.requestArguments"
      amount = "\(limits.elementsMax) arguments"
    } else {
      name = isUnauthenticated ? "the limit before AUTH" : "limits.requestBytes"
      amount = "\(limits.bulkBytesMax) bytes"
    }
  }
}
