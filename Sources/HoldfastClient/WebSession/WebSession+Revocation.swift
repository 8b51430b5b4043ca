// SPDX-License-Identifier: Apache-2.0

extension WebSession {
  /// Catches expiry, and revocations by daemons that publish no events.
  private static let recheckInterval = Duration.seconds(60)

  /// Returns once this session has ended or has a new id, or immediately if there is no session.
  ///
  /// Run it beside a WebSocket's handler, and close the socket when it returns. It never extends
  /// the session, and keeps waiting during an outage.
  ///
  /// - Throws: `CancellationError`, or ``HoldfastError`` if the session cannot be read at first.
  public nonisolated func waitUntilRevoked() async throws {
    guard let id = try await storedID() else { return }
    let (store, address, events) = (manager.store, address, manager.revocations())
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask {
        var known: SessionDetails?
        for await event in events where known.map(event.mayAffect) ?? true {
          known = try await Self.details(of: id, address, in: store)
          if known == nil { return }
        }
        // The store was closed, or this task was cancelled.
        throw CancellationError()
      }
      group.addTask {
        repeat {
          try await Task.sleep(for: Self.recheckInterval)
        } while try await Self.details(of: id, address, in: store) != nil
      }
      defer { group.cancelAll() }
      try await group.next()
    }
  }

  private func storedID() async throws -> SessionID? {
    try await reading { stored?.id }
  }

  /// Retries until the store answers or the task is cancelled.
  private static func details(
    of id: SessionID, _ address: String?, in store: any WebSessionStore
  ) async throws -> SessionDetails? {
    while true {
      do {
        return try await store.details(of: id, address: address)
      } catch HoldfastError.bindingMismatch {
        return nil
      } catch {
        try await Task.sleep(for: .seconds(1))
      }
    }
  }
}
