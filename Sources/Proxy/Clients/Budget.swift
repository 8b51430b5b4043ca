// SPDX-License-Identifier: Apache-2.0

/// What a shard holds for its clients: commands, and bytes wherever they are. Nothing else writes
/// these sums or each client's part of them.
struct Budget {
  /// Commands without a reply: under way, waiting to be sent again, or with a reply that is held
  /// back.
  private(set) var commands = 0
  private(set) var commandBytes = 0
  /// Requests that are not taken yet.
  private(set) var inputBytes = 0
  /// Replies to clients that the kernel has not taken yet.
  private(set) var outputBytes = 0
  /// Unfinished replies of Redis.
  private(set) var upstreamBytes = 0

  /// Bytes that the daemon has made by itself for its answers, sent or not: a measure of its work
  /// in a turn.
  private(set) var answeredBytes = 0

  /// The places for clients.
  var places = Admission()
  /// The share of Redis' time for very large replies.
  var largeReads = LargeReads()
  /// Clients that have begun a large request and not ended it.
  private var unfinished: [ClientID] = []

  /// A quarter of all bytes is kept for commands up to this size: a few large commands must not
  /// keep all others out.
  private static let smallBytesMax = 64 << 10

  /// Whether the limits admit one more command, on any link.
  func admits(_ byteCount: Int, _ limits: ProxyConfiguration) -> Bool {
    let kept = byteCount > Self.smallBytesMax ? limits.inFlightBytesMax / 4 : 0
    return commands < limits.inFlightMax
      && commandBytes + inputBytes + byteCount <= limits.inFlightBytesMax - kept
  }

  func isInputOver(_ limits: ProxyConfiguration) -> Bool {
    commandBytes + inputBytes > limits.inFlightBytesMax
  }

  func isOutputOver(_ limits: ProxyConfiguration) -> Bool {
    outputBytes + upstreamBytes > limits.outputBytesMax
  }

  mutating func answered(_ byteCount: Int) { answeredBytes += byteCount }

  /// Counts a command that is under way.
  mutating func charge(_ client: Client, _ byteCount: Int) {
    commands += 1
    commandBytes += byteCount
    client.inFlightBytes += byteCount
  }

  /// Takes back the count of a command that is not under way any more, and the bytes that were
  /// freed with it. `client`: nil where it is gone.
  mutating func refund(_ client: Client?, _ byteCount: Int) {
    commands -= 1
    commandBytes -= byteCount
    client?.inFlightBytes -= byteCount
    assert(commands >= 0 && commandBytes >= 0)
  }

  /// Counts bytes that a command keeps between its calls; below zero: it has let them go.
  mutating func keep(_ client: Client, _ byteCount: Int) {
    commandBytes += byteCount
    client.inFlightBytes += byteCount
  }

  /// Counts a client's input again: it has grown or was taken.
  mutating func inputChanged(_ client: Client) {
    let count = client.heldInputBytes
    inputBytes += count - client.countedInputBytes
    client.countedInputBytes = count
  }

  /// Counts the replies for a client again: some have come, or were taken.
  mutating func outputChanged(_ client: Client) {
    let count = client.unreadBytes
    outputBytes += count - client.countedOutputBytes
    client.countedOutputBytes = count
  }

  /// Takes back what was counted for a client that is gone.
  mutating func gone(_ client: Client) {
    inputBytes -= client.countedInputBytes
    outputBytes -= client.countedOutputBytes
    client.countedInputBytes = 0
    client.countedOutputBytes = 0
  }

  /// Counts an unfinished reply of Redis again: it has grown, is whole, or was given up.
  mutating func upstreamChanged(_ link: Link) {
    upstreamBytes += link.input.count - link.countedInputBytes
    link.countedInputBytes = link.input.count
  }

  // MARK: Clients that do not read

  /// Clients that are held back because they do not read their replies.
  private var heldBack: [ClientID] = []
  private static let unreadBytesMin = 64 << 10
  private static let heldBackMilliseconds: Int64 = 1_000

  var hasHeldBack: Bool { !heldBack.isEmpty }

  /// Whether a client is taken no more commands of, because it does not read its replies.
  ///
  /// Most drivers write a whole pipeline before they read the first reply: a client may have much
  /// unread, but little where all clients together have much.
  func holdsBack(_ client: Client, _ limits: ProxyConfiguration) -> Bool {
    guard !client.isWritable, !client.isStuck else { return false }
    let isCrowded = outputBytes > limits.outputBytesMax / 2
    let most = isCrowded ? 0 : limits.outputBytesPerClientMax / 4
    return client.unreadBytes > max(most, Self.unreadBytesMin)
  }

  mutating func noteHeldBack(_ client: Client) {
    if !heldBack.contains(client.id) { heldBack.append(client.id) }
  }

  /// Clients that were held back and have taken nothing for a second. They write, and read only
  /// afterwards: held back any longer they would wait for ever. What they may have unread still has
  /// its limit.
  mutating func stuck(
    _ clients: SlotTable<Client>, _ limits: ProxyConfiguration, at now: Int64
  ) -> [Client] {
    guard !heldBack.isEmpty else { return [] }
    let still = heldBack.compactMap { clients[$0] }.filter { holdsBack($0, limits) }
    heldBack = still.map(\.id)
    return still.filter {
      now - $0.unwritableMilliseconds >= Self.heldBackMilliseconds
    }
  }

  // MARK: Unfinished requests

  /// How long a client may take to finish a large request. On a socket of this host a few
  /// milliseconds are enough for the largest.
  static let unfinishedMilliseconds: Int64 = 30_000
  private static let unfinishedBytesMin = 16 << 10

  var hasUnfinished: Bool { !unfinished.isEmpty }

  /// Notes since when a large request is unfinished, where only its client delays it.
  mutating func inputLeft(_ client: Client, at now: Int64) {
    guard client.block == nil, client.isWritable, client.inputCount > Self.unfinishedBytesMin else {
      client.unfinishedSinceMilliseconds = nil
      return
    }
    guard client.unfinishedSinceMilliseconds == nil else { return }
    client.unfinishedSinceMilliseconds = now
    if !unfinished.contains(client.id) { unfinished.append(client.id) }
  }

  /// The clients whose request has been unfinished for too long.
  mutating func overdue(_ clients: SlotTable<Client>, at now: Int64) -> [Client] {
    guard !unfinished.isEmpty else { return [] }
    unfinished.removeAll { clients[$0]?.unfinishedSinceMilliseconds == nil }
    return unfinished.compactMap { clients[$0] }.filter {
      $0.unfinishedSinceMilliseconds.map { now - $0 > Self.unfinishedMilliseconds } ?? false
    }
  }
}
