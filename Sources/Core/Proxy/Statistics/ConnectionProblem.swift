// SPDX-License-Identifier: Apache-2.0
import Failover

/// Why requests cannot be served although the control plane has a verified master.
package struct ConnectionProblem: Sendable, Equatable {
  package let reason: String
  /// When connections began to fail, in milliseconds of the monotonic clock; nil if Redis rejects
  /// `redis.database`, which has its own log event and doctor finding.
  package let sinceMilliseconds: Int64?

  init(database: Int, error: String) {
    reason = "Redis rejects database \(database) (redis.database): \(error)"
    sinceMilliseconds = nil
  }

  /// The problem of a connection that ended with `event` before its handshake was complete.
  init(_ event: LinkEvent, sinceMilliseconds: Int64) {
    reason = "data connections cannot be established: \(Self.cause(event))"
    self.sinceMilliseconds = sinceMilliseconds
  }

  private static func cause(_ event: LinkEvent) -> String {
    switch event {
    case .authenticationFailed(let text) where text.hasPrefix("ERR unknown command"):
      "\(text); Holdfast needs a server with HELLO enabled"
    case .authenticationFailed(let text): text
    case .tlsFailed(let text): "TLS: \(text)"
    case .connectFailed: "connecting failed"
    case .timedOut: "timed out"
    case .notMaster(let role): "the node's role is \(role)"
    case .runIDChanged: "they reach a different Redis process"
    case .loading: "Redis is loading its data"
    case .busy: "Redis is busy or has reached its max number of clients (maxclients)"
    case .closed, .readOnly, .ready, .stalled, .wasQuiet, .replicasWanted, .confirmationWanted:
      "the server closed the connection during the handshake; check its max number of clients"
    }
  }
}

extension TrackerStatus {
  /// The status as operators see it: a master that data connections cannot reach is not serving.
  package func including(_ problem: ConnectionProblem?) -> TrackerStatus {
    guard let problem, view.isServing else { return self }
    var status = self
    status.view.state = .waiting(reason: problem.reason)
    status.availability.markUnusable(since: problem.sinceMilliseconds)
    return status
  }
}
