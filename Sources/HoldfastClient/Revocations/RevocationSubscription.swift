// SPDX-License-Identifier: Apache-2.0
import NIOCore
import RESP
import Synchronization

/// A client's one subscription to revocation events. It starts on first use and reconnects.
final class RevocationSubscription: Sendable {
  private static let events = "__holdfast__:revocations"
  private static let gaps = "__holdfast__:gap"

  private let configuration: HoldfastClient.Configuration
  private let group: any EventLoopGroup
  private let broadcast = RevocationBroadcast()
  private let state = Mutex<(task: Task<Void, Never>?, isClosed: Bool)>((nil, false))

  init(_ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup) {
    self.configuration = configuration
    self.group = group
  }

  func stream() -> AsyncStream<RevocationEvent> {
    let stream = broadcast.stream()
    state.withLock { state in
      if state.task == nil, !state.isClosed { state.task = Task { await self.run() } }
    }
    return stream
  }

  func close() {
    let task = state.withLock { state in
      state.isClosed = true
      return state.task
    }
    task?.cancel()
    broadcast.finish()
  }

  private func run() async {
    while !Task.isCancelled {
      await listen()
      try? await Task.sleep(for: .milliseconds(Int.random(in: 250...750)))
    }
  }

  /// Returns when the connection has ended.
  private func listen() async {
    let (closing, closed) = AsyncStream<Void>.makeStream()
    let connection = try? await Connection.open(
      configuration, group, onPush: { self.receive($0) }, onClose: { closed.finish() })
    guard let connection else { return }
    defer { connection.close() }
    connection.sendWithoutWaiting(["SUBSCRIBE", Self.gaps, Self.events])
    for await _ in closing {}
  }

  /// Returns false if the connection must be closed.
  private func receive(_ value: RESPValue) -> Bool {
    guard let fields = value.elements, fields.count == 3 else { return false }
    let isMessage = fields[0].text == "message"
    if isMessage, fields[1].text == Self.events {
      broadcast.send(RevocationEvent(json: fields[2].bulk ?? []))
    } else if isMessage || fields[1].text == Self.events {
      broadcast.send(.missed)
    }
    return true
  }
}
