// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// A script can write and then return the text of a redirect, so that text does not justify a retry.
// A probe, which is a read of the same keys, shows whether the node really redirects them.
extension ClusterRouter {
  /// How the nodes' own errors begin (`cluster.c`, `clusterRedirectClient`).
  private static let transientTexts = [
    "-TRYAGAIN Multiple keys", "-CLUSTERDOWN The cluster is down", "-CLUSTERDOWN Hash slot",
  ]

  func mayImitateRedirects(_ command: [UInt8], on lane: Lane) -> Bool {
    guard reader.isScript(command) else { return false }
    let source = reader.withArguments(command, lane.client.upstream.errorHandler.scriptSource(of:))
    return source?.mayImitateErrors ?? true
  }

  func sendProbe(
    about script: ClusterPart, _ command: [UInt8], on lane: Lane, of client: Client,
    _ state: ClusterClient
  ) {
    var probe: [UInt8] = []
    probe.writeCommand([Array("EXISTS".utf8)] + reader.keys(of: command))
    let request = ClusterRequest(
      of: client.id, at: script.request.position, .probe(of: script), partCount: 1,
      deadlineMilliseconds: script.request.deadlineMilliseconds)
    let part = ClusterPart(request, index: 0, script.target, .command(probe))
    state.add(part, revision: map.revision)
    send(part, of: client, state, to: lane.key.destination)
  }

  /// Sends a probe right behind a script that is being repeated. The outage or migration could end
  /// before a later probe arrives.
  func probeAhead(_ part: ClusterPart, on lane: Lane, of client: Client, _ state: ClusterClient) {
    part.isProbedAhead = false
    guard part.target.slot != nil, let command = part.command,
      mayImitateRedirects(command, on: lane)
    else { return }
    part.isProbedAhead = true
    sendProbe(about: part, command, on: lane, of: client, state)
  }

  func receiveProbeReply(
    _ reply: [UInt8], about script: ClusterPart, on lane: Lane, of client: Client,
    _ state: ClusterClient
  ) {
    guard case .probing(let error) = script.state, let claim = Redirect(error) else { return }
    if let redirect = Redirect(reply) {
      return follow(redirect, script, from: lane, of: client, state)
    }
    let sent =
      script.resentMilliseconds
      ?? script.request.deadlineMilliseconds - configuration.waitMilliseconds
    let upstream = lane.client.upstream
    let mayBeOtherMaster = upstream.unsteadyMilliseconds >= sent
    var isInconclusive = mayBeOtherMaster || reply.first == UInt8(ascii: "-")
    switch claim {
    case .moved(let slot, let endpoint):
      // After a switchover, the probe is answered by the master that the redirect has named.
      let shard = upstream.id.index
      if upstream.pool.switchedMilliseconds ?? .min >= sent, slot == script.target.slot,
        map.shard(at: endpoint, namedBy: shard) == shard
      {
        return follow(claim, script, from: lane, of: client, state)
      }
    case .ask: break
    // These end by themselves, perhaps just before the probe arrived.
    case .tryAgain, .clusterDown, .unassigned:
      let isNodesText = Self.transientTexts.contains { error.starts(with: $0.utf8) }
      isInconclusive = isNodesText && (isInconclusive || !script.isProbedAhead)
    }
    if isInconclusive, !isWrite(script) {
      return park(
        script, of: client, state, pauseMilliseconds: Self.pauseMilliseconds, reason: claim.reason)
    }
    guard !mustRepeat(script, of: client, state) else { return }
    if isInconclusive { upstream.meter.uncertain() }
    finish(
      script, isInconclusive ? .error(ErrorReply.unverifiedRedirect) : error, of: client, state)
  }
}
