// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOCore

/// Opens links to the nodes, or to the sentinels, with a daemon's or a guard's login.
package struct ServerLinks: Sendable {
  private static let attemptInterval = Duration.milliseconds(200)
  private static let attemptsMax = 25
  static let replyMilliseconds: Int64 = 1000

  private let connect: @Sendable (NodeAddress) async throws(ConnectionError) -> RESPConnection

  package init(_ probe: ServerProbe) {
    connect = { (address) async throws(ConnectionError) in
      try await probe.connect(to: address, limits: RESPConnection.monitorLimits)
    }
  }

  init(_ makeDialer: @escaping @Sendable (NodeAddress) -> Dialer) {
    connect = { (address) async throws(ConnectionError) in
      var dialer = makeDialer(address)
      return try await dialer.open()
    }
  }

  func open(_ address: NodeAddress) async throws(ConnectionError) -> ServerLink {
    ServerLink(address, try await connect(address))
  }

  /// Inspects a node that may stall or lose packets. Attempts overlap, because TCP takes a second
  /// to repeat a lost handshake, so the `first` commands must change nothing.
  func reach(_ address: NodeAddress, after first: [[String]] = [])
    async throws(FailoverRefusal) -> ServerLink.Inspection
  {
    typealias Attempt = Result<ServerLink.Inspection, ConnectionError>
    let (results, continuation) = AsyncStream<Attempt>.makeStream()
    // The attempts are unstructured, because a task group would wait for their connect timeouts.
    let starter = Task {
      for _ in 0..<Self.attemptsMax {
        Task {
          do throws(ConnectionError) {
            let inspection = try await open(address)
              .inspect(after: first, timeoutMilliseconds: Self.replyMilliseconds)
            continuation.yield(.success(inspection))
          } catch {
            continuation.yield(.failure(error))
          }
        }
        try await Task.sleep(for: Self.attemptInterval)
      }
    }
    defer { starter.cancel() }
    var failure = ProbeFailure.timedOut
    for await result in results.prefix(Self.attemptsMax) {
      switch result {
      case .success(let inspection): return inspection
      case .failure(let error): failure = error.failure
      }
      if failure != .timedOut { break }
    }
    throw FailoverRefusal("\(address) does not answer (\(failure.reason))")
  }
}

extension TopologyMonitor {
  var nodeLinks: ServerLinks {
    ServerLinks { [configuration, group] in Dialer(node: $0, .operators, configuration, group) }
  }

  var sentinelLinks: ServerLinks {
    ServerLinks { [configuration, group] in Dialer(sentinel: $0, .operators, configuration, group) }
  }
}

/// Why a switchover did not start or finish.
package struct FailoverRefusal: Error, Sendable, CustomStringConvertible {
  package let description: String
  /// Whether another attempt would be useless, or could start a second failover.
  package let isFinal: Bool
  /// Set if the obstacle is expected to pass.
  package let delay: SwitchoverDelay?

  init(_ description: String, isFinal: Bool = false) {
    (self.description, self.isFinal, delay) = (description, isFinal, nil)
  }

  init(_ delay: SwitchoverDelay, _ problem: String) {
    (description, isFinal, self.delay) = ("\(problem); \(delay.advice)", false, delay)
  }
}
