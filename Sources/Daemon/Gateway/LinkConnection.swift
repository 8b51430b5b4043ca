// SPDX-License-Identifier: Apache-2.0
import CLinux
import Failover
import Glibc
import NIOCore
import Proxy
import Resolver
import TLSClient

/// The socket of one connection to Redis.
final class LinkConnection: StreamOwner, Watcher {
  private static let marks = StreamSocket.Marks(high: 1 << 20, low: 256 << 10)

  let id: LinkID
  private let worker: WorkerLoop
  private let poller: Poller
  private let buffer: UnsafeMutableRawBufferPointer
  private var socket: StreamSocket?
  /// The socket of the connection attempt in progress, and its poller registration.
  private var connecting: (descriptor: CInt, place: Poller.Place)?
  /// The addresses that have not been tried yet.
  private var addresses: ArraySlice<SocketAddress> = []
  private var deadlineMilliseconds: Int64 = .max
  /// The time at which to abandon an unresponsive address and try the next one.
  private var attemptMilliseconds: Int64 = .max
  private var isGivenUp = false

  init(
    _ id: LinkID, worker: WorkerLoop, poller: Poller, buffer: UnsafeMutableRawBufferPointer
  ) {
    self.id = id
    self.worker = worker
    self.poller = poller
    self.buffer = buffer
  }

  /// Connects within the timeout. A host name is resolved again for each attempt, and all of its
  /// addresses are tried. After earlier failures, the timeout for a TLS handshake is longer.
  func open(
    _ address: NodeAddress, _ tls: UpstreamTLS?, _ relay: TLSRelay, _ names: NameResolver,
    nowMilliseconds: Int64, timeoutMilliseconds: Int64, failureCount: Int
  ) {
    deadlineMilliseconds =
      nowMilliseconds
      + HandshakeBackoff.timeout(timeoutMilliseconds, failureCount: tls == nil ? 0 : failureCount)
    let target = names.reachable(host: address.host, port: address.port)
    let address = NodeAddress(host: target.host, port: target.port)
    if let tls {
      return agree(address, tls, relay, names, timeoutMilliseconds: timeoutMilliseconds)
    }
    if let literal = try? SocketAddress(ipAddress: address.host, port: address.port) {
      return connect(to: [literal])
    }
    let (loop, bound) = (worker.loop, NIOLoopBound(self, eventLoop: worker.loop))
    names.addresses(
      of: address.host, port: address.port, on: loop, limitMilliseconds: timeoutMilliseconds
    ).whenComplete { found in
      loop.execute { bound.value.connect(to: (try? found.get()) ?? []) }
    }
  }

  /// Connects through the relay, which handles TLS and returns a plaintext socket.
  private func agree(
    _ address: NodeAddress, _ tls: UpstreamTLS, _ relay: TLSRelay, _ names: NameResolver,
    timeoutMilliseconds: Int64
  ) {
    let (loop, bound) = (worker.loop, NIOLoopBound(self, eventLoop: worker.loop))
    let connecting = relay.connect(
      to: address, tls, names, timeoutMilliseconds: timeoutMilliseconds
    ) { event in
      loop.execute { bound.value.fail(event) }
    }
    connecting.whenComplete { result in
      loop.execute {
        switch result {
        case .success(let descriptor): bound.value.attach(descriptor)
        case .failure(let error):
          bound.value.fail((error as? TLSRelayError)?.event ?? .connectFailed)
        }
      }
    }
  }

  /// Tries the addresses in order until one accepts the connection.
  private func connect(to addresses: [SocketAddress]) {
    guard !isGivenUp else { return }
    self.addresses = addresses[...]
    tryNext()
  }

  /// Abandons an address that has not responded within its share of the timeout. The last address
  /// has until the overall deadline.
  func expire(nowMilliseconds: Int64) {
    guard socket == nil else { return }
    if nowMilliseconds >= deadlineMilliseconds { return fail(.connectFailed) }
    guard nowMilliseconds >= attemptMilliseconds, let (descriptor, place) = connecting else {
      return
    }
    connecting = nil
    poller.remove(place, descriptor)
    Glibc.close(descriptor)
    tryNext()
  }

  private func tryNext() {
    while let address = addresses.popFirst() {
      let now = worker.nowMilliseconds
      let share = (deadlineMilliseconds - now) / Int64(addresses.count + 1)
      attemptMilliseconds = addresses.isEmpty ? .max : now + max(1, share)
      guard let descriptor = Self.begin(address) else { continue }
      if let place = poller.add(descriptor, self, .writable) {
        connecting = (descriptor, place)
        return
      }
      Glibc.close(descriptor)
    }
    fail(.connectFailed)
  }

  private static func begin(_ address: SocketAddress) -> CInt? {
    let kind = CInt(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue)
    let descriptor = Glibc.socket(CInt(address.protocol.rawValue), kind, 0)
    guard descriptor >= 0 else { return nil }
    set(descriptor, CInt(IPPROTO_TCP), TCP_NODELAY, 1)
    set(descriptor, SOL_SOCKET, SO_KEEPALIVE, 1)
    // A blocking command or a subscription can be idle for a long time, so use TCP keepalive to
    // detect a dead peer.
    set(descriptor, CInt(IPPROTO_TCP), TCP_KEEPIDLE, 5)
    set(descriptor, CInt(IPPROTO_TCP), TCP_KEEPINTVL, 2)
    set(descriptor, CInt(IPPROTO_TCP), TCP_KEEPCNT, 3)
    let code = address.withSockAddr { Glibc.connect(descriptor, $0, socklen_t($1)) }
    if code == 0 || errno == EINPROGRESS { return descriptor }
    Glibc.close(descriptor)
    return nil
  }

  private static func set(_ descriptor: CInt, _ level: CInt, _ option: CInt, _ value: CInt) {
    var value = value
    setsockopt(descriptor, level, option, &value, socklen_t(MemoryLayout<CInt>.size))
  }

  /// Called when the connection attempt has succeeded or failed.
  func ready(_ events: Readiness) {
    guard let (descriptor, place) = connecting else { return }
    connecting = nil
    poller.remove(place, descriptor)
    var code: CInt = 0
    var size = socklen_t(MemoryLayout<CInt>.size)
    getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size)
    guard code == 0 else {
      Glibc.close(descriptor)
      return tryNext()
    }
    attach(descriptor)
  }

  /// Starts using a connected descriptor and takes ownership of it.
  private func attach(_ descriptor: CInt) {
    guard !isGivenUp, socket == nil else {
      Glibc.close(descriptor)
      return
    }
    deadlineMilliseconds = .max
    socket = StreamSocket(
      descriptor, poller: poller, buffer: buffer, marks: Self.marks, owner: self)
    guard socket != nil else { return fail(.connectFailed) }
    if !worker.linkConnected(id) { abort() }
  }

  func received(_ bytes: UnsafeRawBufferPointer) { worker.linkReceived(id, bytes) }

  func writable(_ isWritable: Bool) { worker.linkWritable(id, isWritable) }

  /// Does nothing: requests in flight are kept in the link's queue.
  func sent(left: Int) {}

  func ended(isOver: Bool) { fail(.closed) }

  /// Closes the connection and reports the reason to the worker.
  func fail(_ event: LinkEvent) {
    guard !isGivenUp else { return }
    close(isAborted: false)
    worker.linkClosed(id, event)
  }

  /// Returns the number of bytes that the kernel accepted. The link keeps the rest.
  func write(_ bytes: UnsafeRawBufferPointer) -> Int { socket?.offer(bytes) ?? bytes.count }

  /// Closes with a zero linger time, so unsent bytes are dropped and Redis sees the reset
  /// immediately. The worker is not notified.
  func abort() { close(isAborted: true) }

  private func close(isAborted: Bool) {
    isGivenUp = true
    if let (descriptor, place) = connecting {
      poller.remove(place, descriptor)
      Glibc.close(descriptor)
      connecting = nil
    }
    socket?.close(isAborted: isAborted)
    socket = nil
  }
}
