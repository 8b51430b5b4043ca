// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// The data path of one event loop, without I/O and without a clock: events and the time go in,
/// bytes and ``Action`` values come out. The same events always produce the same bytes.
///
/// A worker dispatches requests, delivers replies and drives the timers. Everything else is done by
/// its components, none of which refers back to the worker.
package final class Worker: WorkerComponent {
  let context: WorkerContext
  let router: Router
  /// Nil unless the upstreams are the shards of a cluster.
  let cluster: ClusterRouter?
  /// A copy of the configuration's flag, which is cheaper to read for each request.
  let usesFastPaths: Bool
  /// Whether requests may take a fast path, which does not audit their slots.
  var batchesRequests: Bool
  let access: AccessControl
  let admission: Admission
  let authenticator: Authenticator
  let sessions: SessionRunner
  let locks: LockTracker
  let inspector: Inspector
  let local: LocalCommands
  let dedicated: DedicatedCommands

  /// Creates a worker without clients. It connects to Redis once there is a master.
  package convenience init(configuration: ProxyConfiguration) {
    self.init(configuration: configuration, routing: Routing())
  }

  package init(configuration: ProxyConfiguration, routing: Routing) {
    context = WorkerContext(configuration)
    router = Router(routing, context: context)
    cluster = configuration.cluster == nil ? nil : ClusterRouter(context: context, router: router)
    usesFastPaths = configuration.usesFastPaths
    batchesRequests = configuration.batchesRequests
    access = AccessControl(context: context)
    admission = Admission(context: context)
    authenticator = Authenticator(context: context, admission: admission)
    sessions = SessionRunner(
      context: context, backgroundUpstream: router[.primary], cluster: cluster)
    locks = LockTracker(context: context)
    inspector = Inspector(context: context, router: router, sessions: sessions, cluster: cluster)
    local = LocalCommands(
      context: context, admission: admission, authenticator: authenticator, inspector: inspector)
    dedicated = DedicatedCommands(
      context: context, access: access, local: local, sessions: sessions)
    for upstream in router.upstreams { upstream.delegate = self }
    cluster?.delegate = self
  }

  var drainer: Drainer { Drainer(context: context, router: router, sessions: sessions) }
  var hostCommands: HostCommands { HostCommands(context: context) }

  /// The services that the host provides.
  package var host: HostServices {
    get { context.host }
    set { context.host = newValue }
  }

  /// The primary upstream's master as the control plane sees it. The data path never reads this.
  package var view: MasterView { router[.primary].view }

  /// The clock for latencies, in microseconds. The I/O layer sets it with each event.
  package var nowMicroseconds: Int64 {
    get { context.meter.nowMicroseconds }
    set {
      context.meter.nowMicroseconds = newValue
      for upstream in router.upstreams { upstream.meter.nowMicroseconds = newValue }
    }
  }

  /// Counts and latencies of the commands so far.
  package var traffic: Traffic {
    get { context.meter.traffic }
    @available(
      *, deprecated, message: "Subtract an earlier reading instead of resetting the counts."
    ) set { context.meter.replaceTraffic(newValue) }
  }

  /// Whether all of a client's requests are answered and all replies were passed to the I/O layer.
  package func isBetweenRequests(_ id: ClientID) -> Bool {
    guard let client = clients[id] else { return false }
    return client.order.isSettled && client.inputCount == 0 && client.output.isEmpty
  }

  /// Whether there is anything for the I/O layer to do.
  package var hasWork: Bool { !context.outbox.isEmpty }

  /// Passes the pending actions to `carryOut`, in order, and removes them.
  package func takeActions(_ carryOut: (Action) -> Void) {
    guard context.outbox.hasActions else { return }
    var taken = context.outbox.takeActions()
    for action in taken { carryOut(action) }
    context.outbox.reuse(&taken)
  }

  /// Passes each writable client's pending replies to `write`, which returns how many bytes the
  /// connection still holds. `write` may keep the buffer; otherwise it is reused.
  package func takeClientOutput(_ write: (ClientID, inout [UInt8]) -> Int) {
    if cluster != nil { collectClusterReplies() }
    var taken = context.outbox.takeClients()
    for id in taken {
      guard let client = clients[id] else { continue }
      client.isOutputQueued = false
      // A closed client still gets the replies that are left.
      guard client.isWritable || client.isClosed, !client.output.isEmpty else { continue }
      var bytes: [UInt8] = []
      swap(&bytes, &client.output)
      client.unsentBytes = write(id, &bytes)
      context.budget.outputChanged(client)
      context.outbox.recycle(&bytes)
    }
    context.outbox.reuse(&taken)
  }
}

extension Worker: UpstreamDelegate {
  func sessionCallAnswered(_ client: Client, _ position: UInt64, _ reply: UnsafeRawBufferPointer) {
    sessions.advance(client, position, reply)
  }

  func sessionCallOutdated(_ client: Client, _ position: UInt64) {
    sessions.advance(client, position, .null)
  }

  func replicationConfirmed(_ client: Client, _ position: UInt64, isConfirmed: Bool) {
    sessions.finishConfirmation(client, position, isConfirmed: isConfirmed)
  }

  func commandAbandoned(_ due: DueReply) { locks.removeWait(due) }
  func masterReplaced(_ upstream: Upstream) { sessions.masterReplaced(upstream) }
  func availabilityChanged() { sessions.resumeWaiting() }
}
