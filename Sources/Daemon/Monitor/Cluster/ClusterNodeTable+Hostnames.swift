// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

extension ClusterNodeTable {
  /// The values of `cluster-preferred-endpoint-type`.
  package enum EndpointType: Sendable { case ip, hostname, unknown }

  /// How a reply to `CLUSTER SLOTS` names the nodes; nil if it lists none.
  package func endpointType(inSlots reply: RESPValue?) -> EndpointType? {
    let hostnames = Set(nodes.compactMap(\.hostname))
    // Each range is its first and last slot, followed by its nodes.
    let listed = (reply?.elements ?? []).flatMap { ($0.elements ?? []).dropFirst(2) }
    let endpoints: [RESPValue] = listed.compactMap { $0.elements?.first }
    guard !endpoints.isEmpty else { return nil }
    if endpoints.allSatisfy({ $0 == .null }) { return .unknown }
    return endpoints.contains { hostnames.contains($0.text ?? "") } ? .hostname : .ip
  }

  /// Replaces the nodes' IP addresses with the endpoints that clients should use.
  ///
  /// - Parameters:
  ///   - origin: The address that was queried.
  ///   - peer: The IP address that it led to, if known.
  package mutating func useEndpoints(
    _ type: EndpointType?, from origin: NodeAddress, peer: String? = nil
  ) {
    switch type {
    case .hostname: preferHostnames()
    case .unknown: useHost(of: origin, peer: peer)
    case .ip, nil: break
    }
  }
}
