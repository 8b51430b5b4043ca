// SPDX-License-Identifier: Apache-2.0

extension WebSession {
  /// Catches expiry, and revocations whose event Redis was not allowed to publish.
  private static let recheckInterval = Duration.seconds(60)

  /// Returns once this session has ended or has a new id, or immediately if there is no session.
  ///
  /// Run it with a WebSocket's handler, and close the socket when it returns. It never extends
  /// the session, and keeps waiting during an outage.
  ///
  /// - Throws: `CancellationError`, or ``HoldfastError`` if the session cannot be read at first.
  public nonisolated func waitUntilRevoked() async throws {
    guard let id = try await storedID() else { return }
    let (store, address) = (manager.store, address)
    guard let session = try await Self.details(of: id, address, in: store) else { return }
    let events = manager.revocations(affecting: session)
    // During a grace period, the old id leads to a session with another handle.
    let isLive: @Sendable () async throws -> Bool = {
      try await Self.details(of: id, address, in: store)?.handle == session.handle
    }
    try await withThrowingTaskGroup(of: Void.self) { group in
      group.addTask {
        for await _ in events where try await !isLive() { return }
        // The store was closed, or this task was cancelled.
        throw CancellationError()
      }
      group.addTask {
        repeat {
          try await Task.sleep(for: Self.recheckInterval)
        } while try await isLive()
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
