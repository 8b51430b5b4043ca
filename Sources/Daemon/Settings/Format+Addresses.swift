// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc

extension NodeAddress {
  /// Reads `host:port` or `[v6]:port` as people write it; `nil` for anything else. This is stricter
  /// than the parser for Sentinel's replies: a host name may contain only letters, digits, dots,
  /// hyphens and underscores.
  init?(written text: String) {
    guard let address = NodeAddress.parse(text) else { return nil }
    let isLiteral = text.hasPrefix("[")
    guard
      isLiteral == address.host.contains(":"),
      address.host.utf8.allSatisfy({ Self.isNameByte($0) || isLiteral && Self.isLiteralByte($0) })
    else { return nil }
    self = address
  }

  /// Like ``init(written:)``, but the port is optional.
  init?(written text: String, defaultPort port: Int) {
    if let address = NodeAddress(written: text) {
      self = address
      return
    }
    // `::1:6379` is a valid IPv6 address, but its last group is probably meant as a port.
    let isBareIPv6 =
      Self.isLiteral(text, AF_INET6)
      && !Self.isLiteral(String(text[..<(text.lastIndex(of: ":") ?? text.endIndex)]), AF_INET6)
    guard let address = NodeAddress(written: isBareIPv6 ? "[\(text)]:\(port)" : "\(text):\(port)")
    else { return nil }
    // A lone port or a mistyped IP address must not pass as a host name.
    let endsInNumber = address.host.split(separator: ".").last?.allSatisfy(\.isNumber) ?? true
    let host = String(address.host.prefix { $0 != "%" })
    let family = host.contains(":") ? AF_INET6 : AF_INET
    if endsInNumber || family == AF_INET6, !Self.isLiteral(host, family) { return nil }
    self = address
  }

  private static func isLiteral(_ text: String, _ family: Int32) -> Bool {
    var address = in6_addr()
    return inet_pton(family, text, &address) == 1
  }

  private static func isNameByte(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "-"), UInt8(ascii: "."),
      UInt8(ascii: "_"):
      true
    default: false
    }
  }

  /// An IPv6 address may end in a zone.
  private static func isLiteralByte(_ byte: UInt8) -> Bool {
    byte == UInt8(ascii: ":") || byte == UInt8(ascii: "%")
  }
}

extension Format where Value == NodeAddress {
  static func address(port: Int) -> Format {
    Format(
      "host:port, such as 10.0.0.1:\(port), redis1.example.net:\(port) or [fd00::1]:\(port)",
      type: "address",
      text: { $0.description }
    ) { text in NodeAddress(written: text, defaultPort: port) }
  }

  /// An address that only processes of this host can connect to.
  static var loopback: Format {
    Format(
      "127.0.0.1:port, [::1]:port or localhost:port", type: "address", text: { $0.description }
    ) { text in
      NodeAddress(written: text, defaultPort: 6390).flatMap { $0.isLocalhost ? $0 : nil }
    }
  }
}

extension Format where Value == String {
  /// A local address or a socket path.
  static var metricsAddress: Format {
    Format(
      "127.0.0.1:port, 0.0.0.0:port, [::]:port or a socket path", type: "address", text: { $0 }
    ) { text in
      if text.hasPrefix("/") { return text.utf8.count <= 107 ? text : nil }
      return NodeAddress(written: text) == nil
        ? NodeAddress(written: text, defaultPort: 9736)?.description : text
    }
  }
}
