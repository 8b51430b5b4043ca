// SPDX-License-Identifier: Apache-2.0
import Wording

/// A file of certificates or of a private key, normalized for the TLS library.
package struct PEMFile {
  private let lines: [String]
  private let isBinary: Bool

  /// Reads a file. Accepts byte order marks, UTF-16, any line ending, indentation, empty lines and
  /// files that were concatenated without a final newline.
  package init(_ path: String) throws(Files.Failure) {
    let bytes = try Files.read(path, bytesMax: 1 << 20).bytes
    // Comments between the blocks may be in any encoding.
    let text = FileText.decode(bytes) ?? String(decoding: bytes, as: UTF8.self)
    isBinary = text.utf8.contains(0) || bytes.starts(with: [0x30, 0x82])
    lines = FileText.lines(text).map { FileText.trimmed($0) }.flatMap { line -> [String] in
      guard line.hasPrefix("-----END "), let next = line.firstRange(of: "-----BEGIN ") else {
        return line.isEmpty ? [] : [line]
      }
      return [FileText.trimmed(line[..<next.lowerBound]), String(line[next.lowerBound...])]
    }
  }

  /// The normalized text.
  package var bytes: [UInt8] { Array((lines.joined(separator: "\n") + "\n").utf8) }

  /// Whether the file has OpenSSL's trust attributes, which the TLS library reads only from a path.
  package var hasTrustAttributes: Bool { lines.contains("-----BEGIN TRUSTED CERTIFICATE-----") }

  /// The likely reason why the TLS library rejected the file. It never quotes the content.
  package var diagnosis: String {
    let begins = lines.filter { $0.hasPrefix("-----BEGIN ") }
    if lines.isEmpty { return "the file is empty" }
    if begins.isEmpty {
      return isBinary
        ? "it is binary, such as DER or PKCS #12; convert it to PEM with openssl"
        : "no line begins with -----BEGIN"
    }
    if begins.contains(where: { $0.contains("-----END ") }) {
      return "a whole block is on one line; restore its line breaks"
    }
    if begins.count != lines.count(where: { $0.hasPrefix("-----END ") }) {
      return "a -----BEGIN or -----END line is missing; copy the whole file again"
    }
    if lines.contains(where: { $0.contains("ENCRYPTED") }) {
      return "it contains an encrypted key; decrypt it with openssl pkey"
    }
    if begins.allSatisfy({ $0.hasSuffix("PRIVATE KEY-----") }) {
      return "it contains only a private key, which is either damaged or belongs in keyFile"
    }
    if begins.allSatisfy({ $0.hasSuffix("CERTIFICATE-----") }) {
      return "it contains only certificates, which are either damaged or belong in certificateFile"
    }
    return "its PEM blocks are damaged or of the wrong type"
  }
}
