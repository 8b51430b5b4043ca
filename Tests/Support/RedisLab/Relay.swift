// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// A TCP proxy in front of a server, which injects network faults.
package final class Relay: Sendable {
  /// The fault to inject. A change also applies to open connections.
  package enum Mode: Equatable, Sendable {
    /// All data is forwarded.
    case pass
    /// Connections stay open and new ones are accepted, but no data is forwarded. As in TCP, the
    /// held data arrives late, when the mode changes.
    case drop
    /// New connections are refused. Open ones keep working (see ``Relay/cutAll()``).
    case refuse
    /// Open connections are reset; new ones are accepted and immediately reset.
    case reset
    /// Each chunk of data is delayed by this many milliseconds, in both directions.
    case delay(Int)
    /// Data is forwarded one byte per packet.
    case fragment
    /// The first request that contains the text is forwarded, but the connection is reset instead
    /// of delivering the reply. The client cannot tell that the command was executed. The mode then
    /// returns to `pass`.
    case cutReply(containing: String)
    /// The first request that contains the text is dropped, and its connection is reset. The client
    /// cannot tell that the command was not executed. The mode then returns to `pass`.
    case cutRequest(containing: String)
  }

  /// The port that clients connect to.
  package let port: Int
  /// The servers that it forwards to.
  private let targets: [Endpoint]

  private struct State {
    var mode = Mode.pass
    var listener: Int32 = -1
    var isStopped = false
    var connections: [Int: RelayConnection] = [:]
    var count = 0
    var accepted = 0
    /// The source addresses whose traffic is held back.
    var cutSources: Set<String> = []
    var beforeCut: (@Sendable () -> Void)?

    mutating func closeListener() {
      guard listener >= 0 else { return }
      // With only `close`, the socket would keep listening while the accepting thread polls it.
      shutdown(listener, Int32(SHUT_RDWR))
      close(listener)
      listener = -1
    }
  }
  private let state = Mutex(State())

  /// Starts a relay on a free port. With several targets, it acts as a round-robin load balancer.
  package init(to targets: Endpoint...) throws {
    self.targets = targets
    port = try Ports.take()
    try openListener()
    try LabThread.start { [self] in acceptLoop() }
  }

  /// The address that clients connect to.
  package var endpoint: Endpoint { .tcp("127.0.0.1", port) }

  /// The number of open connections.
  package var openConnections: Int { state.withLock { $0.connections.count } }

  /// The fault that applies to all connections.
  package var mode: Mode {
    get { state.withLock { $0.mode } }
    set {
      state.withLock { state in
        state.mode = newValue
        if newValue == .refuse { state.closeListener() }
      }
      if newValue == .reset { cutAll() }
      if newValue != .refuse { try? openListener() }
    }
  }

  /// The source addresses that are partitioned away. Their open and new connections behave as in
  /// ``Mode/drop``, regardless of the mode.
  package var cutSources: Set<String> {
    get { state.withLock { $0.cutSources } }
    set { state.withLock { $0.cutSources = newValue } }
  }

  /// Called in ``Mode/cutReply(containing:)`` after the reply arrives and before the connection is
  /// reset.
  package var beforeCut: (@Sendable () -> Void)? {
    get { state.withLock { $0.beforeCut } }
    set { state.withLock { $0.beforeCut = newValue } }
  }

  /// Resets all open connections, without changing the mode.
  package func cutAll() {
    for connection in state.withLock({ Array($0.connections.values) }) { connection.cut() }
  }

  /// Stops the relay and resets its connections.
  package func stop() {
    let wasStopped = state.withLock { state in
      defer { state.isStopped = true }
      state.closeListener()
      return state.isStopped
    }
    guard !wasStopped else { return }
    cutAll()
    Ports.release(port)
  }

  private func openListener() throws {
    try state.withLock { state in
      guard state.listener < 0, !state.isStopped else { return }
      state.listener = try Sockets.listen(port: port)
    }
  }

  private func acceptLoop() {
    while true {
      let (listener, isStopped) = state.withLock { ($0.listener, $0.isStopped) }
      if isStopped { return }
      // Poll only briefly, because a mode change on another thread may close the listener.
      if listener < 0 || !Sockets.wait(listener, for: POLLIN, milliseconds: 5) {
        usleep(2000)
        continue
      }
      // Accept under the lock, so that the descriptor cannot have been closed and reused.
      let client = state.withLock { state in
        state.listener < 0 ? -1 : accept(state.listener, nil, nil)
      }
      if client >= 0 { serve(client) }
    }
  }

  private func mode(of source: String) -> Mode {
    state.withLock { $0.cutSources.contains(source) ? .drop : $0.mode }
  }

  private var nextTarget: Endpoint {
    state.withLock { state in
      state.accepted += 1
      return targets[state.accepted % targets.count]
    }
  }

  private func serve(_ client: Int32) {
    let source = Sockets.peerAddress(client)
    Sockets.makePrivate(client)
    Sockets.set(client, Int32(IPPROTO_TCP), TCP_NODELAY, 1)
    guard mode != .reset, let server = try? Sockets.connect(nextTarget, timeoutMilliseconds: 1000),
      let connection = try? RelayConnection(client: client, server: server)
    else {
      Sockets.lingerZero(client)
      close(client)
      return
    }
    let id = state.withLock { state in
      state.count += 1
      state.connections[state.count] = connection
      return state.count
    }
    let done: @Sendable () -> Void = { [self] in
      state.withLock { _ = $0.connections.removeValue(forKey: id) }
    }
    connection.run(
      mode: { [self] in mode(of: source) }, fired: { [self] in fire($0) },
      beforeCut: { [self] in beforeCut?() }, done: done)
  }

  /// Returns a one-shot mode to `pass`. Returns false if another connection triggered it first.
  private func fire(_ mode: Mode) -> Bool {
    state.withLock { state in
      guard state.mode == mode else { return false }
      state.mode = .pass
      return true
    }
  }
}
