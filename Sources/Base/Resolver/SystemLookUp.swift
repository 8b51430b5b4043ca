// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOCore

/// The system's resolver: /etc/hosts, DNS, and whatever else nsswitch.conf(5) names.
package enum SystemLookUp {
  /// `EAI_NODATA`, a GNU extension that Swift does not import.
  private static let noData: CInt = -5

  /// All addresses of the name, in the order that getaddrinfo(3) gives them, with port 0. Blocks.
  package static func addresses(of name: String) -> Result<[SocketAddress], ResolveError> {
    var hints = addrinfo()
    hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
    var list: UnsafeMutablePointer<addrinfo>?
    let code = getaddrinfo(name, nil, &hints, &list)
    guard code == 0 else {
      let text = code == EAI_SYSTEM ? strerror(errno).map { UnsafePointer($0) } : gai_strerror(code)
      let reason = text.map { String(cString: $0) } ?? "error \(code)"
      return .failure(
        ResolveError(
          name: name, reason: reason, isNameUnknown: [EAI_NONAME, noData].contains(code)))
    }
    defer { freeaddrinfo(list) }
    var found: [SocketAddress] = []
    var next = list
    while let entry = next {
      if let address = address(entry.pointee) { found.append(address) }
      next = entry.pointee.ai_next
    }
    guard !found.isEmpty else {
      return .failure(ResolveError(name: name, reason: "the name has no IPv4 or IPv6 address"))
    }
    return .success(found)
  }

  private static func address(_ entry: addrinfo) -> SocketAddress? {
    guard let raw = UnsafeRawPointer(entry.ai_addr) else { return nil }
    switch entry.ai_family {
    case AF_INET: return SocketAddress(raw.loadUnaligned(as: sockaddr_in.self))
    case AF_INET6: return SocketAddress(raw.loadUnaligned(as: sockaddr_in6.self))
    default: return nil
    }
  }
}
