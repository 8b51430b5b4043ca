// SPDX-License-Identifier: Apache-2.0

/// The state that all components of a worker share: its clients, limits, clock and output.
///
/// A component needs nothing else to be constructed, so a test can use one without a ``Worker``.
final class WorkerContext {
  var configuration: ProxyConfiguration
  var host = HostServices()
  /// The time of the current event, in milliseconds.
  var now: Int64 = 0
  var clients = SlotTable<Client>()
  let links = LinkTable()
  var budget = Budget()
  var waiting = Waiting()
  var drain = DrainState()
  /// The clients that ``SubscriberGaps`` closes after a quiet period, and when that ends.
  var closingSubscribers: [ClientID: Int64] = [:]
  /// Whether any upstream's ``GroupCommit`` is delaying writes.
  var isDelayingWrites = false
  var outbox = Outbox()
  var meter: Meter
  let reader = CommandReader()
  var scripts: AppScripts

  init(_ configuration: ProxyConfiguration) {
    self.configuration = configuration.effective
    scripts = AppScripts(configuration)
    meter = Meter(commandCount: reader.table.count)
  }

  var table: CommandTable { reader.table }
}

/// A part of a worker. It can read the context's values directly, but changes go through `context`.
protocol WorkerComponent { var context: WorkerContext { get } }

// `_read` lends the large values instead of copying them.
extension WorkerComponent {
  @inline(__always) var now: Int64 { context.now }
  @inline(__always) var configuration: ProxyConfiguration { _read { yield context.configuration } }
  @inline(__always) var clients: SlotTable<Client> { _read { yield context.clients } }
  @inline(__always) var links: LinkTable { _read { yield context.links } }
  @inline(__always) var reader: CommandReader { _read { yield context.reader } }
  @inline(__always) var table: CommandTable { _read { yield context.reader.table } }

  /// Returns the upstream for a client's request. A reply uses ``Link/upstream`` instead. In a
  /// cluster, ``ClusterCommands`` has chosen it.
  @inline(__always) func route(_ client: Client) -> Upstream { client.upstream }
}
