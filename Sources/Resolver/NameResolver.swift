// SPDX-License-Identifier: Apache-2.0
public import NIOCore
import NIOPosix
import Synchronization

/// Finds the addresses of host names, and keeps the last good ones, so that an outage of DNS does
/// not become one of Redis.
///
/// Names are looked up on a few threads of the resolver's own: a lookup that hangs holds up no
/// other work. No thread is started before the first name is asked for.
public final class NameResolver: Sendable {
  /// Finds the addresses of one name, with port 0; may take as long as it likes.
  public typealias LookUp = @Sendable (_ name: String) -> Result<[SocketAddress], ResolveError>

  private struct State {
    var table: NameTable
    var promises: [NameTable.Asker: EventLoopPromise<[SocketAddress]>] = [:]
    var lastAsker: NameTable.Asker = 0
    var pinned: [String: SocketAddress] = [:]
  }

  private static let threadCount = 8
  private let lookUp: LookUp
  private let note: @Sendable (ResolverNote) -> Void
  private let pool = NIOThreadPool(numberOfThreads: threadCount)
  private let state: Mutex<State>

  /// - Parameters:
  ///   - namesMax: The most names known; beyond them the least useful one is forgotten.
  ///   - patienceMilliseconds: How long a lookup may take before a name's last good addresses are
  ///     used.
  ///   - note: Told once where a name cannot be resolved, and once when it can be again. Must not
  ///     block.
  public init(
    namesMax: Int = 512, patienceMilliseconds: Int64 = 200,
    lookUp: @escaping LookUp = SystemLookUp.addresses(of:),
    note: @escaping @Sendable (ResolverNote) -> Void = { _ in }
  ) {
    self.lookUp = lookUp
    self.note = note
    state = Mutex(
      State(table: NameTable(namesMax: namesMax, patienceMilliseconds: patienceMilliseconds)))
  }

  deinit { pool.shutdownGracefully { _ in } }

  /// Directs all connections to a name to one verified address, or to all of them again if nil.
  package func pin(_ name: String, to address: SocketAddress?) {
    state.withLock { $0.pinned[name] = address }
  }

  /// The address that the name is pinned to, or else all of its addresses in the system's order.
  /// Fails with a ``ResolveError`` after `limitMilliseconds` if none is known.
  public func addresses(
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
    let (asker, answer, mustLookUp) = state.withLock { state in
      state.lastAsker += 1
      let asker = state.lastAsker
      let (answer, mustLookUp) = state.table.ask(name, asker, Self.now)
      if case .wait = answer { state.promises[asker] = promise }
      return (asker, answer, mustLookUp)
    }
    if mustLookUp { begin(name) }
    switch answer {
    case .known(let addresses): promise.succeed(addresses)
    case .refused(let error): promise.fail(error)
    case .wait(let patience):
      let wait = min(patience ?? limitMilliseconds, limitMilliseconds)
      let timer = loop.scheduleTask(in: .milliseconds(wait)) { self.giveUp(name, asker) }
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

  /// Looks these names up, so that their addresses are there when they are needed.
  public func lookAhead(_ names: some Sequence<String>) {
    for name in names {
      if state.withLock({ $0.table.lookAhead(name, Self.now) }) { begin(name) }
    }
  }

  /// Why the name's addresses may be old ones; nil: they are fresh, or the name is not known here.
  public func trouble(with name: String) -> ResolveError? {
    state.withLock { $0.table.trouble(with: name, Self.now) }
  }

  private static var now: Int64 { Int64(NIODeadline.now().uptimeNanoseconds / 1_000_000) }

  private func begin(_ name: String) {
    pool.start()
    pool.submit { _ in self.finish(name, self.lookUp(name)) }
  }

  private func finish(_ name: String, _ found: Result<[SocketAddress], ResolveError>) {
    let (promises, answer, note) = state.withLock { state in
      let (askers, answer, note) = state.table.lookedUp(name, found, Self.now)
      return (askers.compactMap { state.promises.removeValue(forKey: $0) }, answer, note)
    }
    for promise in promises { promise.completeWith(answer.mapError { $0 as any Error }) }
    if let note { self.note(note) }
  }

  private func giveUp(_ name: String, _ asker: NameTable.Asker) {
    let (promise, answer) = state.withLock { state in
      let answer = state.table.giveUp(name, asker)
      return (answer == nil ? nil : state.promises.removeValue(forKey: asker), answer)
    }
    if let promise, let answer { promise.completeWith(answer.mapError { $0 as any Error }) }
  }
}
