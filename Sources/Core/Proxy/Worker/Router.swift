// SPDX-License-Identifier: Apache-2.0

/// How many upstreams a worker has, and which one serves a client. The default is one upstream.
package struct Routing {
  let count: Int
  let choose: (Peer?) -> UpstreamID

  package init(count: Int = 1, choose: @escaping (Peer?) -> UpstreamID = { _ in .primary }) {
    self.count = max(1, count)
    self.choose = choose
  }
}

/// A worker's upstreams.
final class Router {
  private(set) var upstreams: [Upstream]
  private let routing: Routing

  init(_ routing: Routing, context: WorkerContext) {
    self.routing = routing
    upstreams = (0..<routing.count).map { Upstream(id: UpstreamID($0), context: context) }
  }

  /// Adds upstreams for a cluster's new shards. None is ever removed.
  func addShards(upTo count: Int, context: WorkerContext, delegate: any UpstreamDelegate) {
    while upstreams.count < count {
      let upstream = Upstream(id: UpstreamID(upstreams.count), context: context)
      upstream.delegate = delegate
      upstream.ownsKeys = false
      // Apps enable keyspace notifications only at startup.
      let flags: [[UInt8]] = upstreams.compactMap { $0.primed.eventFlags }
      upstream.primed.setEvents(flags.first)
      upstreams.append(upstream)
    }
  }

  subscript(id: UpstreamID) -> Upstream { upstreams[id.index] }

  /// Chooses the upstream for all requests of a new client.
  func upstream(for peer: Peer?) -> Upstream { self[routing.choose(peer)] }

  var connectionProblem: ConnectionProblem? { upstreams.compactMap(\.currentProblem).first }
}
