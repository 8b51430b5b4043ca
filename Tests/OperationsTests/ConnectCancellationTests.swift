// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import NIOCore
import NIOPosix
import Testing

struct ConnectCancellationTests {
  /// A listener with a full accept queue is as silent as a lost host.
  @Test func cancellationEndsAttemptBeforeItsTimeout() async throws {
    let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
      .serverChannelOption(.backlog, value: 0).serverChannelOption(.autoRead, value: false)
      .bind(host: "127.0.0.1", port: 0).get()
    defer { listener.close(promise: nil) }
    let address = NodeAddress(host: "127.0.0.1", port: try #require(listener.localAddress?.port))
    var probe = ServerProbe(credentials: nil, tls: nil)
    probe.timeoutMilliseconds = 30_000
    let queued = try await probe.link(to: address)
    defer { withExtendedLifetime(queued) {} }
    let attempt = Task { [probe] in try await probe.link(to: address) }
    attempt.cancel()
    let error = await #expect(throws: ConnectionError.self) { try await attempt.value }
    #expect(error?.failure != .timedOut)
  }
}
