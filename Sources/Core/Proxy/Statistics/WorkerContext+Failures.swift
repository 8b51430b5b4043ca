// SPDX-License-Identifier: Apache-2.0

extension WorkerContext {
  /// Counts an error reply that is being written to a client, if it is a failure.
  @inline(never) func countError(_ reply: UnsafeRawBufferPointer, to client: Client) {
    guard let cause = FailureCause(error: reply.dropFirst()) else { return }
    // On a cluster, a command runs on a lane or a dedicated connection, and only that identifies
    // the shard. A lane's error may still be retried, so only its owner's counts.
    if client.cluster == nil || client.dedicatedLink != nil { client.upstream.meter.saw(cause) }
    // Anyone can open a connection, so evicting an unauthenticated one says nothing about apps.
    let isUnauthenticated = client.admission.isRestricted && !client.admission.isReserved
    if client.isApp, !isUnauthenticated { meter.failed(cause, at: now) }
  }
}

extension Client {
  /// Whether it is an app's open connection, rather than one of the daemon's own clients.
  var isApp: Bool { !isInternal && listenerKind != .inside }
}
