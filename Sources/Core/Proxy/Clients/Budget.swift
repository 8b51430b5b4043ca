// SPDX-License-Identifier: Apache-2.0

/// Accounts for the commands and bytes that a worker holds for its clients.
struct Budget {
  /// One client's part of the totals.
  struct Usage {
    fileprivate(set) var inFlightBytes = 0
    /// The size of its held replies, and the position after the last one.
    fileprivate(set) var heldBytes = 0
    fileprivate(set) var heldEnd: UInt64 = 0
    fileprivate var laneCommands = 0
    fileprivate var countedInputBytes = 0
    fileprivate var countedOutputBytes = 0
    /// When the client began a large request that is still incomplete.
    @Rare fileprivate var unfinishedSinceMilliseconds: Int64?
  }

  /// One link's part of the totals.
  struct LinkUsage {
    fileprivate var inputBytes = 0
  }

  /// Unanswered commands: in flight, waiting for a retry, or with a held reply.
  private(set) var commands = 0
  /// How many of those belong to a cluster's lanes.
  private var laneCommands = 0
  /// The commands that a cluster's router has accepted from clients and not answered.
  private(set) var routedRequests = 0
  private(set) var commandBytes = 0
  /// Bytes of unprocessed requests.
  private(set) var inputBytes = 0
  /// Reply bytes that the kernel has not accepted.
  private(set) var outputBytes = 0
  /// How many of those are held, because their writes are not confirmed.
  private(set) var heldBytes = 0
  private(set) var upstreamBytes = 0

  /// Bytes of locally generated replies, as a measure of the work done in an iteration.
  private(set) var answeredBytes = 0

  /// The share of Redis' time for very large replies.
  var largeReads = LargeReads()
  private var unfinished: [ClientID] = []

  /// A quarter of the byte limit is reserved for commands up to this size, so that a few large
  /// commands cannot starve the rest.
  private static let smallBytesMax = 64 << 10

  /// What `limits.inFlightTotal` applies to. On a cluster, a client's command counts once, whether
  /// it waits for a shard or is in flight on several.
  var inFlightCount: Int { commands - laneCommands + routedRequests }

  func admits(_ byteCount: Int, _ limits: ProxyConfiguration) -> Bool {
    let kept = byteCount > Self.smallBytesMax ? limits.inFlightBytesMax / 4 : 0
    return inFlightCount < limits.inFlightMax
      && commandBytes + inputBytes + byteCount <= limits.inFlightBytesMax - kept
  }

  func isInputOver(_ limits: ProxyConfiguration) -> Bool {
    commandBytes + inputBytes > limits.inFlightBytesMax
  }

  func isOutputOver(_ limits: ProxyConfiguration) -> Bool {
    outputBytes + upstreamBytes > limits.outputBytesMax
  }

  mutating func answered(_ byteCount: Int) { answeredBytes += byteCount }

  mutating func charge(_ client: Client, _ byteCount: Int, count: Int = 1) {
    commands += count
    commandBytes += byteCount
    client.usage.inFlightBytes += byteCount
    guard client.origin == .commandLane else { return }
    laneCommands += count
    client.usage.laneCommands += count
  }

  /// Reverses the charges for `count` commands. `client` is nil if it has disconnected.
  mutating func refund(_ client: Client?, _ byteCount: Int, count: Int = 1) {
    commands -= count
    commandBytes -= byteCount
    client?.usage.inFlightBytes -= byteCount
    assert(commands >= 0 && commandBytes >= 0)
    guard let client, client.usage.laneCommands > 0 else { return }
    laneCommands -= count
    client.usage.laneCommands -= count
  }

  mutating func charge(_ client: Client, for item: HeldReply) {
    charge(client, item.command.count, count: Int(item.count))
    heldBytes += item.reply.count
    client.usage.heldBytes += item.reply.count
    client.usage.heldEnd = max(client.usage.heldEnd, item.due.position + UInt64(item.count))
    outputChanged(client)
  }

  mutating func refund(_ client: Client?, for item: HeldReply) {
    refund(client, item.command.count, count: Int(item.count))
    guard let client else { return }
    heldBytes -= item.reply.count
    client.usage.heldBytes -= item.reply.count
    outputChanged(client)
  }

  /// Counts what a session command or a cluster's router keeps. Negative counts release it.
  mutating func keep(_ client: Client, _ byteCount: Int, requests: Int = 0) {
    routedRequests += requests
    commandBytes += byteCount
    client.usage.inFlightBytes += byteCount
  }

  mutating func inputChanged(_ client: Client) {
    let count = client.bufferedInputBytes
    inputBytes += count - client.usage.countedInputBytes
    client.usage.countedInputBytes = count
  }

  mutating func outputChanged(_ client: Client) {
    let count = client.unreadBytes
    outputBytes += count - client.usage.countedOutputBytes
    client.usage.countedOutputBytes = count
  }

  mutating func gone(_ client: Client) {
    heldBytes -= client.usage.heldBytes
    laneCommands -= client.usage.laneCommands
    client.usage.laneCommands = 0
    inputBytes -= client.usage.countedInputBytes
    outputBytes -= client.usage.countedOutputBytes
    client.usage.countedInputBytes = 0
    client.usage.countedOutputBytes = 0
  }

  mutating func upstreamChanged(_ link: Link) {
    upstreamBytes += link.input.count - link.usage.inputBytes
    link.usage.inputBytes = link.input.count
  }

  // MARK: Clients that do not read

  /// Clients under backpressure because they do not read their replies.
  private var slowReaders: [ClientID] = []
  private static let unreadBytesMin = 64 << 10
  private static let backpressureMilliseconds: Int64 = 1_000

  var hasBackpressure: Bool { !slowReaders.isEmpty }

  /// Whether to stop handling a client's commands because it does not read its replies.
  ///
  /// Most drivers write a whole pipeline before reading, so the threshold is high unless the
  /// worker's total output is large.
  func needsBackpressure(_ client: Client, _ limits: ProxyConfiguration) -> Bool {
    guard !client.isWritable, !client.isStuck else { return false }
    let isCrowded = outputBytes > limits.outputBytesMax / 2
    let most = isCrowded ? 0 : limits.outputBytesPerClientMax / 4
    return client.unreadBytes > max(most, Self.unreadBytesMin)
  }

  mutating func noteBackpressure(_ client: Client) {
    if !slowReaders.contains(client.id) { slowReaders.append(client.id) }
  }

  /// Returns the clients that have read nothing for a second under backpressure. They read only
  /// after writing everything, so they would deadlock. The output limit still applies to them.
  mutating func stuck(
    _ clients: SlotTable<Client>, _ limits: ProxyConfiguration, at now: Int64
  ) -> [Client] {
    guard !slowReaders.isEmpty else { return [] }
    let still = slowReaders.compactMap { clients[$0] }.filter { needsBackpressure($0, limits) }
    slowReaders = still.map(\.id)
    return still.filter {
      now - $0.unwritableMilliseconds >= Self.backpressureMilliseconds
    }
  }

  // MARK: Unfinished requests

  /// How long a client may take to send a large request. A local socket needs only milliseconds.
  static let unfinishedMilliseconds: Int64 = 30_000
  private static let unfinishedBytesMin = 16 << 10

  var hasUnfinished: Bool { !unfinished.isEmpty }

  /// Starts the timeout for a large incomplete request, unless the daemon itself is delaying it.
  mutating func inputLeft(_ client: Client, at now: Int64) {
    guard client.block == nil, client.isWritable, client.inputCount > Self.unfinishedBytesMin else {
      client.usage.unfinishedSinceMilliseconds = nil
      return
    }
    guard client.usage.unfinishedSinceMilliseconds == nil else { return }
    client.usage.unfinishedSinceMilliseconds = now
    if !unfinished.contains(client.id) { unfinished.append(client.id) }
  }

  func extendUnfinished(of client: Client, by length: Milliseconds) {
    client.usage.unfinishedSinceMilliseconds? += length.count
  }

  func requestEnded(_ client: Client) { client.usage.unfinishedSinceMilliseconds = nil }

  mutating func overdue(_ clients: SlotTable<Client>, at now: Int64) -> [Client] {
    guard !unfinished.isEmpty else { return [] }
    unfinished.removeAll { clients[$0]?.usage.unfinishedSinceMilliseconds == nil }
    return unfinished.compactMap { clients[$0] }.filter {
      $0.usage.unfinishedSinceMilliseconds.map { now - $0 > Self.unfinishedMilliseconds } ?? false
    }
  }
}
