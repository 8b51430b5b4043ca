// SPDX-License-Identifier: Apache-2.0
import NIOCore
import RESP
import Synchronization

/// A client's one subscription to revocation events. It starts on first use and reconnects.
final class RevocationSubscription: Sendable {
  private static let events = "__holdfast__:revocations"
  private static let gaps = "__holdfast__:gap"

  /// A connection that stays silent for a whole interval after a `PING` is replaced.
  private static let pingInterval = Duration.seconds(30)

  private let isPongDue = Atomic(false)
  private let isConfirmed = Atomic(false)
  private let configuration: HoldfastClient.Configuration
  private let group: any EventLoopGroup
  private let broadcast = RevocationBroadcast()
  private let task = Mutex<Task<Void, Never>?>(nil)

  init(_ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup) {
    self.configuration = configuration
    self.group = group
  }

  func stream(affecting session: SessionDetails?) -> AsyncStream<RevocationEvent> {
    let stream = broadcast.stream(affecting: session)
    task.withLock { task in
      if task == nil, !broadcast.isFinished { task = Task { await self.run() } }
    }
    return stream
  }

  func close() {
    // In this order, a concurrent `stream` either starts no task or one that is canceled here.
    broadcast.finish()
    task.withLock { $0 }?.cancel()
  }

  private func run() async {
    var pause = 0
    while !Task.isCancelled {
      await listen()
      pause = isConfirmed.exchange(false, ordering: .relaxed) ? 100 : min(5000, 2 * pause + 100)
      try? await Task.sleep(for: .milliseconds(Int.random(in: pause / 2...pause)))
    }
  }

  /// Returns when the connection has ended.
  private func listen() async {
    let (closing, closed) = AsyncStream<Void>.makeStream()
    let connection: Connection
    do {
      connection = try await Connection.open(
        configuration, group, onPush: { self.receive($0) }, onClose: { closed.finish() })
    } catch {
      return report(error)
    }
    let heartbeat = Task {
      isPongDue.store(false, ordering: .relaxed)
      while true {
        try await Task.sleep(for: Self.pingInterval)
        guard !isPongDue.exchange(true, ordering: .relaxed) else { return connection.close() }
        connection.sendWithoutWaiting(["PING"])
      }
    }
    // With an invalid name, no event would ever arrive. This command reports that as an error.
    if let selector = configuration.namespaceSelector {
      connection.sendWithoutWaiting(["SESSION.IN", selector, "SESSION.HELP", "IN"])
    }
    let selector = configuration.namespaceSelector.map { ["__holdfast__:namespace:\($0)"] } ?? []
    connection.sendWithoutWaiting(["SUBSCRIBE"] + selector + [Self.gaps, Self.events])
    for await _ in closing {}
    heartbeat.cancel()
    connection.close()
  }

  private func report(_ error: any Error) {
    let report = CommandReport(Array("SUBSCRIBE".utf8), .zero, error)
    for observer in configuration.observers { observer.note(report) }
  }

  /// Returns false if the connection must be closed.
  private func receive(_ value: RESPValue) -> Bool {
    if case .error(let text) = value {
      report(HoldfastError(reply: text))
      return false
    }
    isPongDue.store(false, ordering: .relaxed)
    guard let fields = value.elements, fields.count == 3 else { return true }
    let isMessage = fields[0].text == "message"
    if isMessage, fields[1].text == Self.events {
      broadcast.send(RevocationEvent(json: Array((fields[2].text ?? "").utf8)))
    } else if isMessage || fields[1].text == Self.events {
      isConfirmed.store(true, ordering: .relaxed)
      broadcast.send(.missed)
    }
    return true
  }
}
