// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOPosix
import Synchronization

/// Resolves host names and caches their last good addresses, so that a DNS outage does not become a
/// Redis outage.
///
/// Lookups run on dedicated threads, so one that hangs blocks no other work. The threads start with
/// the first lookup.
package final class NameResolver: Sendable {
  /// Returns the addresses of one name, with port 0. May block indefinitely.
  package typealias LookUp = @Sendable (_ name: String) -> Result<[SocketAddress], ResolveError>

  private struct State {
    var table: NameTable
    var promises: [NameTable.RequestID: EventLoopPromise<[SocketAddress]>] = [:]
    var lastRequest: NameTable.RequestID = 0
    var pinned: [String: SocketAddress] = [:]
    var addressMap: [Endpoint: Endpoint] = [:]
  }

  /// A host name or IP address, and a port.
  package struct Endpoint: Hashable, Sendable {
    package let host: String
    package let port: Int

    package init(host: String, port: Int) {
      self.host = host
      self.port = port
    }
  }

  private static let threadCount = 8
  private let lookUp: LookUp
  private let note: @Sendable (ResolverNote) -> Void
  private let pool = NIOThreadPool(numberOfThreads: threadCount)
  private let state: Mutex<State>

  /// - Parameters:
  ///   - namesMax: The size of the cache. When it is full, the least useful name is evicted.
  ///   - timeoutMilliseconds: How long to wait for a lookup before using the cached addresses.
  ///   - lookUp: The blocking function that resolves a name.
  ///   - note: Called once when a name stops resolving, and once when it recovers. Must not block.
  package init(
    namesMax: Int = 512, timeoutMilliseconds: Int64 = 200,
    lookUp: @escaping LookUp = SystemLookUp.addresses(of:),
    note: @escaping @Sendable (ResolverNote) -> Void = { _ in }
  ) {
    self.lookUp = lookUp
    self.note = note
    state = Mutex(
      State(table: NameTable(namesMax: namesMax, fallbackMilliseconds: timeoutMilliseconds)))
  }

  deinit { pool.shutdownGracefully { _ in } }

  /// Directs all connections for one endpoint to another one.
  package func map(_ announced: Endpoint, to reachable: Endpoint) {
    state.withLock { $0.addressMap[announced] = reachable }
  }

  /// Where to connect for an endpoint. Only connections use the result: servers, redirects and
  /// reports keep referring to the announced endpoint.
  package func reachable(host: String, port: Int) -> Endpoint {
    let announced = Endpoint(host: host, port: port)
    return state.withLock { $0.addressMap[announced] } ?? announced
  }

  /// Directs all connections to a name to one verified address, or to all of them again if nil.
  package func pin(_ name: String, to address: SocketAddress?) {
    state.withLock { $0.pinned[name] = address }
  }

  /// The address that the name is pinned to, or else all of its addresses in the system's order.
  /// Fails with a ``ResolveError`` after `limitMilliseconds` if none is known.
  package func addresses(
    of name: String, port: Int, on loop: any EventLoop, limitMilliseconds: Int64
  ) -> EventLoopFuture<[SocketAddress]> {
    guard var address = state.withLock({ $0.pinned[name] }) else {
      return allAddresses(of: name, port: port, on: loop, limitMilliseconds: limitMilliseconds)
    }
    address.port = port
    return loop.makeSucceededFuture([address])
  }

  /// Looks the name up even if it is pinned.
  package func allAddresses(
    of name: String, port: Int, on loop: any EventLoop, limitMilliseconds: Int64
  ) -> EventLoopFuture<[SocketAddress]> {
    let promise = loop.makePromise(of: [SocketAddress].self)
    let (request, answer, mustLookUp) = state.withLock { state in
      state.lastRequest += 1
      let request = state.lastRequest
      let (answer, mustLookUp) = state.table.ask(name, request, Self.now)
      if case .wait = answer { state.promises[request] = promise }
      return (request, answer, mustLookUp)
    }
    if mustLookUp { begin(name) }
    switch answer {
    case .known(let addresses): promise.succeed(addresses)
    case .refused(let error): promise.fail(error)
    case .wait(let timeout):
      let wait = min(timeout ?? limitMilliseconds, limitMilliseconds)
      let timer = loop.scheduleTask(in: .milliseconds(wait)) { self.giveUp(name, request) }
      promise.futureResult.whenComplete { _ in timer.cancel() }
    }
    return promise.futureResult.map { addresses in
      addresses.map { address in
        var address = address
        address.port = port
        return address
      }
    }
  }

  /// Resolves these names in advance, so that their addresses are cached when they are needed.
  package func lookAhead(_ names: some Sequence<String>) {
    for name in names {
      if state.withLock({ $0.table.lookAhead(name, Self.now) }) { begin(name) }
    }
  }

  /// Why the name's cached addresses may be stale; nil if they are fresh or the name is unknown.
  package func trouble(with name: String) -> ResolveError? {
    state.withLock { $0.table.trouble(with: name, Self.now) }
  }

  private static var now: Int64 { Int64(NIODeadline.now().uptimeNanoseconds / 1_000_000) }

  private func begin(_ name: String) {
    pool.start()
    pool.submit { _ in self.finish(name, self.lookUp(name)) }
  }

  private func finish(_ name: String, _ found: Result<[SocketAddress], ResolveError>) {
    let (promises, answer, note) = state.withLock { state in
      let (waiters, answer, note) = state.table.lookedUp(name, found, Self.now)
      return (waiters.compactMap { state.promises.removeValue(forKey: $0) }, answer, note)
    }
    for promise in promises { promise.completeWith(answer.mapError { $0 as any Error }) }
    if let note { self.note(note) }
  }

  private func giveUp(_ name: String, _ request: NameTable.RequestID) {
    let (promise, answer) = state.withLock { state in
      let answer = state.table.giveUp(name, request)
      return (answer == nil ? nil : state.promises.removeValue(forKey: request), answer)
    }
    if let promise, let answer { promise.completeWith(answer.mapError { $0 as any Error }) }
  }
}
