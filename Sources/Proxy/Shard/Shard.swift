// SPDX-License-Identifier: Apache-2.0
import Failover

/// The data path of one event loop, without I/O and without a clock: events and `now` go in, bytes
/// and ``Action`` values come out. Two runs with the same events give the same bytes.
///
/// `Sources/README.md` tells a command's way down (`+Take`) and its reply's way up (`+Replies`).
/// Calls between these files form no cycle: to read one, only the files that it calls are needed.
public final class Shard {
  var configuration: ProxyConfiguration
  /// What is asked of the host.
  public var host = HostServices()
  /// The master as the control plane sees it.
  public private(set) var view = MasterView.initial
  /// The time of the event at hand, in milliseconds.
  var now: Int64 = 0
  var clients = SlotTable<Client>()

  // Who owns what: `Sources/README.md`.
  var budget = Budget()
  var waiting = Waiting()
  var outbox = Outbox()
  var meter: Meter
  var links = LinkTable()
  var held = HeldReplies()
  var memory: MasterMemory
  var natives: Natives
  var exits = OwnerExits()
  var driverLocks = DriverLockQueue()
  let reader = CommandReader()

  /// A shard without clients; links are made once there is a master.
  public init(configuration: ProxyConfiguration) {
    self.configuration = configuration
    meter = Meter(commandCount: reader.table.count)
    memory = MasterMemory(configuration)
    natives = Natives(configuration)
  }

  var table: CommandTable { reader.table }

  /// Whether writes wait. Read for each write, where `view.isFenced` would cost a call into another
  /// module.
  var isFenced: Bool { held.isFenced }

  func follow(_ view: MasterView) {
    self.view = view
    held.follow(view, isDoubted: waiting.doubt != nil, at: now)
  }

  /// The clock of latencies, in microseconds; set by the I/O layer with each event.
  public var nowMicroseconds: Int64 {
    get { meter.nowMicroseconds }
    set { meter.nowMicroseconds = newValue }
  }

  /// Counts and latencies of the commands carried so far.
  public var traffic: Traffic {
    get { meter.traffic }
    @available(
      *, deprecated, message: "Subtract an earlier reading instead of resetting the counts."
    )
    set { meter.replaceTraffic(newValue) }
  }

  /// Whether a client waits for a master, for the end of a fence or for a connection of its own.
  func isWaiting(_ client: Client) -> Bool {
    client.block == .master || client.block == .fence || client.block == .lease
  }

  /// Whether a client has sent nothing that is not answered, and all answers are handed over.
  public func isBetweenRequests(_ id: ClientID) -> Bool {
    guard let client = clients[id] else { return false }
    return client.order.isSettled && client.inputCount == 0 && client.output.isEmpty
  }

  /// Whether there is anything for the I/O layer to do.
  public var hasWork: Bool { !outbox.isEmpty }

  /// Hands over what is to be done, in order, and forgets it.
  public func takeActions(_ carryOut: (Action) -> Void) {
    guard outbox.hasActions else { return }
    var taken = outbox.takeActions()
    for action in taken { carryOut(action) }
    outbox.reuse(&taken)
  }

  /// Hands over the replies of each client that has any and can take them. `write` may keep the
  /// buffer; a buffer that it leaves is used again. It returns how many bytes the client's
  /// connection then holds that the kernel has not taken.
  public func takeClientOutput(_ write: (ClientID, inout [UInt8]) -> Int) {
    var taken = outbox.takeClients()
    for id in taken {
      guard let client = clients[id] else { continue }
      client.isOutputQueued = false
      // A closed client still gets the replies that are left.
      guard client.isWritable || client.isClosed, !client.output.isEmpty else { continue }
      var bytes: [UInt8] = []
      swap(&bytes, &client.output)
      client.unsentBytes = write(id, &bytes)
      budget.outputChanged(client)
      outbox.recycle(&bytes)
    }
    outbox.reuse(&taken)
  }
}
