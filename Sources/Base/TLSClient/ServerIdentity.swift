// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOSSL

/// The host name or IP address that a server's certificate must contain.
struct ServerIdentity: Sendable {
  private let text: String
  /// The address in network byte order; nil for a name.
  private let address: [UInt8]?

  init(_ text: String) {
    self.text = text
    func parsed(_ family: Int32, byteCount: Int) -> [UInt8]? {
      var bytes = [UInt8](repeating: 0, count: byteCount)
      return inet_pton(family, text, &bytes) == 1 ? bytes : nil
    }
    address = parsed(AF_INET, byteCount: 4) ?? parsed(AF_INET6, byteCount: 16)
  }

  /// The name for SNI, which does not allow IP addresses.
  var indication: String? { address == nil ? text : nil }

  /// Whether it is a name of letters, digits, hyphens and periods. NIOSSL matches no other.
  var isPlainName: Bool {
    address == nil
      && text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "-.".contains($0)) }
  }

  /// Throws unless a subject alternative name equals this identity. Wildcards and the common name
  /// do not count.
  func verify(_ certificate: NIOSSLCertificate) throws {
    let isListed = certificate._subjectAlternativeNames().contains { name in
      guard let address else {
        return name.nameType == .dnsName
          && Self.normalized(name.contents) == Self.normalized(text.utf8)
      }
      return name.nameType == .ipAddress && name.contents.elementsEqual(address)
    }
    guard !isListed else { return }
    throw CertificateError(
      "the certificate does not list \(text) as a subject alternative name; an IP address or a "
        + "name with an underscore must be listed exactly (see tls.serverName)")
  }

  /// Lowercases ASCII letters, and removes a final period.
  private static func normalized(_ name: some Collection<UInt8>) -> [UInt8] {
    let bytes = name.map { (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains($0) ? $0 | 0x20 : $0 }
    return bytes.last == UInt8(ascii: ".") ? Array(bytes.dropLast()) : bytes
  }
}
