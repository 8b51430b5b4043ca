// SPDX-License-Identifier: Apache-2.0
import Failover

/// What the I/O layer must carry out: actions in order, and the clients and links with bytes to
/// write.
struct Outbox {
  private var actions: [Action] = []
  private var clients: [ClientID] = []
  private var links: [Int] = []
  /// A cluster's lanes with replies, which the worker itself collects.
  private var lanes: [ClientID] = []
  private var clusterReports: [ClusterReport] = []
  /// A pool of output buffers.
  private var buffers: [[UInt8]] = []
  private static let buffersMax = 64
  private static let bufferBytesMax = 64 << 10
  private var scratch: [UInt8] = []
  /// The buffer of the request or reply that is being handled.
  private var collected: [UInt8] = []

  var isEmpty: Bool {
    actions.isEmpty && clients.isEmpty && links.isEmpty && lanes.isEmpty && clusterReports.isEmpty
  }

  mutating func append(_ action: Action) { actions.append(action) }
  mutating func append(_ report: ClusterReport) { clusterReports.append(report) }

  mutating func queue(_ client: Client) {
    guard !client.isOutputQueued else { return }
    client.isOutputQueued = true
    if client.origin == .commandLane { lanes.append(client.id) } else { clients.append(client.id) }
  }

  mutating func queue(_ link: Link) {
    guard !link.isOutputQueued else { return }
    link.isOutputQueued = true
    links.append(link.slot)
  }

  // MARK: Lists, which are returned empty so that their storage is reused

  var hasActions: Bool { !actions.isEmpty }

  mutating func takeActions() -> [Action] {
    var taken: [Action] = []
    swap(&taken, &actions)
    return taken
  }

  mutating func takeClients() -> [ClientID] {
    var taken: [ClientID] = []
    swap(&taken, &clients)
    return taken
  }

  mutating func takeLinks() -> [Int] {
    var taken: [Int] = []
    swap(&taken, &links)
    return taken
  }

  mutating func takeLanes() -> [ClientID] {
    var taken: [ClientID] = []
    swap(&taken, &lanes)
    return taken
  }

  mutating func takeClusterReports() -> [ClusterReport] {
    defer { clusterReports = [] }
    return clusterReports
  }

  mutating func reuseLanes(_ list: inout [ClientID]) { Self.reuse(&list, as: &lanes) }
  mutating func reuse(_ list: inout [Action]) { Self.reuse(&list, as: &actions) }
  mutating func reuse(_ list: inout [ClientID]) { Self.reuse(&list, as: &clients) }
  mutating func reuse(_ list: inout [Int]) { Self.reuse(&list, as: &links) }

  private static func reuse<Element>(_ list: inout [Element], as current: inout [Element]) {
    guard current.isEmpty else { return }
    list.removeAll(keepingCapacity: true)
    swap(&list, &current)
  }

  // MARK: Buffers

  /// Gives a client without a buffer one that others have used before.
  mutating func provideBuffer(to client: Client) {
    if client.output.capacity == 0, let buffer = buffers.popLast() { client.output = buffer }
  }

  /// Offers the buffer that holds the next commands or reply for reuse. An empty one ends the
  /// offer.
  mutating func offer(collected bytes: [UInt8]) { collected = bytes }

  /// Returns a command as a slice of the offered buffer. Returns nil if it is elsewhere, or if the
  /// slice would retain mostly unrelated bytes.
  func part(_ command: UnsafeRawBufferPointer) -> ArraySlice<UInt8>? {
    let start = collected.withUnsafeBytes {
      Int(bitPattern: command.baseAddress) - Int(bitPattern: $0.baseAddress)
    }
    guard start >= 0, start + command.count <= collected.count, 2 * command.count > collected.count
    else { return nil }
    return collected[start..<start + command.count]
  }

  /// Gives a client the buffer that a large reply was collected in, or else room for the reply.
  /// Returns what is still to be copied.
  func place(large reply: UnsafeRawBufferPointer, at client: Client) -> UnsafeRawBufferPointer {
    let isCollected = collected.withUnsafeBytes {
      $0.baseAddress == reply.baseAddress && $0.count == reply.count
    }
    guard isCollected, client.output.isEmpty else {
      client.output.makeRoom(for: reply.count)
      return reply
    }
    client.output = collected
    return UnsafeRawBufferPointer(start: nil, count: 0)
  }

  /// Pools a used buffer, because idle clients hold none. Large buffers are freed.
  mutating func recycle(_ buffer: inout [UInt8]) {
    guard buffer.capacity > 0, buffer.capacity <= Self.bufferBytesMax,
      buffers.count < Self.buffersMax
    else { return }
    buffer.removeAll(keepingCapacity: true)
    buffers.append(buffer)
  }

  /// Returns an empty buffer for building a reply. A nested reply gets a different one.
  mutating func takeScratch() -> [UInt8] {
    var taken: [UInt8] = []
    swap(&taken, &scratch)
    return taken
  }

  mutating func reuseScratch(_ buffer: inout [UInt8]) {
    guard buffer.capacity <= Self.bufferBytesMax else { return }
    buffer.removeAll(keepingCapacity: true)
    swap(&buffer, &scratch)
  }
}
