// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix

/// Adapts a ``NameResolver`` for one NIO connection attempt, which tries all addresses of a name in
/// quick succession.
package struct BootstrapResolver: NIOPosix.Resolver, Sendable {
  private let found: EventLoopFuture<[SocketAddress]>

  /// Starts the lookup immediately. It gets only part of the connect timeout, so that a failure is
  /// reported as a DNS error rather than as a timeout.
  package init(
    _ names: NameResolver, host: String, port: Int, on loop: any EventLoop,
    connectTimeoutMilliseconds: Int64
  ) {
    found = names.addresses(
      of: host, port: port, on: loop, limitMilliseconds: connectTimeoutMilliseconds * 4 / 5)
  }

  /// The name's IPv4 addresses.
  package func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
    found.map { $0.filter { $0.protocol == .inet } }
  }

  /// The name's IPv6 addresses.
  package func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
    found.map { $0.filter { $0.protocol == .inet6 } }
  }

  /// Does nothing, because lookups are shared and each request has its own timeout.
  package func cancelQueries() {}
}

extension NIOConnectionError {
  /// The resolution error; nil if the name was resolved but none of its addresses answered.
  package var resolveError: ResolveError? {
    connectionErrors.isEmpty ? (dnsAError ?? dnsAAAAError) as? ResolveError : nil
  }
}
