// SPDX-License-Identifier: Apache-2.0
import Gateway
import Operations
import ServiceLifecycle
import Settings
import Systemd

/// The daemon's listening sockets. Opens them or adopts them from socket activation, and watches
/// their socket files.
actor Listeners {
  /// A Unix-domain socket.
  private struct Entry {
    let path: String
    var descriptor: CInt
    /// The socket's file; nil if it was not found.
    var file: SocketFile?
    /// The unit that opened the socket; nil if the daemon did.
    let unit: String?
    var isLost = false
  }

  private let gateway: Gateway
  private let listen: Settings.Listen
  private let events: EventLog
  private var entries: [Entry] = []
  /// The listeners' actual addresses, for the startup log message.
  private(set) var names: [String] = []

  init(_ gateway: Gateway, _ settings: Settings, _ events: EventLog) {
    self.gateway = gateway
    listen = settings.listen
    self.events = events
  }

  /// Serves the activated sockets and opens the remaining ones. Throws a `ListenError`.
  func open(_ activated: [ActivatedSocket], tcp listener: TCPListener?) async throws {
    let handedOver = try HandedOverSockets(
      activated.map { ($0.name, $0.descriptor) }, listener: listener)
    for descriptor in handedOver.unix {
      let unit = activated.first { $0.descriptor == descriptor }?.name
      serve(descriptor, "\(ListeningAddress(of: descriptor))", unit: unit)
    }
    if handedOver.unix.isEmpty { serve(try openUnix(), listen.path, unit: nil) }
    guard let listener else { return }
    let address = try await gateway.serve(
      listener, handedOver: handedOver.tcp, backlog: Int32(listen.backlog))
    names.append("\(address)\(listener.tls == nil ? "" : " (TLS)")")
  }

  private func serve(_ descriptor: CInt, _ path: String, unit: String?) {
    entries.append(
      Entry(path: path, descriptor: descriptor, file: SocketFile(path), unit: unit))
    names.append(path)
    gateway.serve(listening: descriptor, isKept: unit != nil)
  }

  private func openUnix() throws(ListenError) -> CInt {
    try UnixListener.open(
      path: listen.path, mode: listen.mode, group: listen.group, backlog: Int32(listen.backlog))
  }

  /// Checks whether the socket files still exist. Only changes are logged.
  func check() {
    for index in entries.indices {
      let isLost = entries[index].file?.isThere == false
      guard isLost != entries[index].isLost else { continue }
      entries[index].isLost = isLost
      let (path, unit) = (entries[index].path, entries[index].unit)
      guard isLost else {
        tell(.socketBack, path, "the socket \(path) has been restored")
        continue
      }
      let advice =
        unit.map { "run systemctl restart \($0)" } ?? "send SIGHUP to recreate it"
      tell(
        .socketLost, path,
        "the socket file \(path) is gone or was replaced, so new clients cannot connect; \(advice)")
    }
  }

  /// Recreates the Unix socket if its file is gone, unless it came from socket activation.
  func renew() async {
    check()
    for index in entries.indices where entries[index].isLost && entries[index].unit == nil {
      do {
        let (former, descriptor) = (entries[index].descriptor, try openUnix())
        gateway.serve(listening: descriptor)
        entries[index].descriptor = descriptor
        entries[index].file = SocketFile(listen.path)
        check()
        try await gateway.stopServing(listening: former)
      } catch {
        tell(.socketLost, listen.path, "cannot recreate the socket: \(error)")
      }
    }
  }

  private func tell(_ event: Event, _ path: String, _ message: String) {
    events.post(JournalEvent(event, message, fields: [("HOLDFAST_SOCKET", path)]))
  }
}

/// Periodically checks that the socket files still exist.
struct ListenerService: Service {
  let listeners: Listeners

  static let everySeconds = 2

  func run() async throws {
    await cancelWhenGracefulShutdown {
      while !Task.isCancelled {
        try? await Task.sleep(for: .seconds(Self.everySeconds))
        await listeners.check()
      }
    }
  }
}
