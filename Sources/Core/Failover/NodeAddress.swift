// SPDX-License-Identifier: Apache-2.0

/// Where a Redis or Sentinel process listens: a host name or address literal, and a TCP port.
package struct NodeAddress: Hashable, Sendable, CustomStringConvertible {
  /// A host name, an IPv4 literal, or an IPv6 literal without brackets.
  package var host: String
  /// 1 to 65535.
  package var port: Int

  /// Creates an address without validating it.
  package init(host: String, port: Int) {
    self.host = host
    self.port = port
  }

  /// Parses `host:port` or `[v6]:port`; nil if a part is missing or the port is out of range.
  package static func parse(_ text: String) -> NodeAddress? {
    guard let colon = text.lastIndex(of: ":") else { return nil }
    var host = text[..<colon]
    if host.hasPrefix("[") {
      guard host.hasSuffix("]"), host.count > 2 else { return nil }
      host = host.dropFirst().dropLast()
    } else if host.contains(":") {
      // Without brackets, the end of an IPv6 literal is ambiguous.
      return nil
    }
    return NodeAddress(host: String(host), portText: String(text[text.index(after: colon)...]))
  }

  /// Creates an address from a host and port as Sentinel prints them; nil if either is invalid.
  package init?(host: String, portText: String) {
    guard !host.isEmpty, host.utf8.count <= 253,
      host.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f }),
      !portText.isEmpty, portText.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }),
      let port = Int(portText), (1...65535).contains(port)
    else { return nil }
    self.init(host: host, port: port)
  }

  /// Whether the host is an IP address. No host name consists only of numbers.
  package var isLiteral: Bool {
    host.contains(":") || host.utf8.allSatisfy { (0x30...0x39).contains($0) || $0 == 0x2e }
  }

  package var isLoopback: Bool { Self.isLoopback(host: host) }

  package static func isLoopback(host: String) -> Bool {
    host.hasPrefix("127.") || localhostNames.contains(host)
  }

  /// Whether a listener here is certainly private to this host. ``isLoopback`` also accepts a host
  /// name that merely starts with `127.`.
  package var isLocalhost: Bool { Self.localhostNames.contains(host) }

  private static let localhostNames = ["127.0.0.1", "::1", "localhost"]

  /// `host:port`, an IPv6 literal in brackets.
  package var description: String {
    host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
  }
}
