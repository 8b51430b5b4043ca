// SPDX-License-Identifier: Apache-2.0
import DequeModule

/// How the reply to a queued command is handled.
enum EntryKind: UInt8, Sendable {
  case client
  /// A command of the daemon's own; the reply is dropped.
  case own
  /// The daemon's `CLIENT KILL`: a client's next commands wait for its reply.
  case kill
  /// A call of a session command. The reply goes to its operation.
  case sessionCall
  /// A read that precedes such a call. Its reply is kept for the operation.
  case lead
  /// `SET NX PX` by which a framework's driver takes a lock.
  case driverLock
  /// A command that may free a driver's lock.
  case driverRelease
  /// A step of `KEYS`, answered through `SCAN`.
  case keysScan
  /// `SCRIPT LOAD` by a client: its answer names the script.
  case scriptLoad
  /// Prepares a dedicated connection for its client; an error ends the dedicated link.
  case setup
  /// `MULTI`: an error means that no transaction began.
  case transactionBegin
  /// `EXEC` or `DISCARD`: the transaction is over.
  case transactionEnd
  /// `UNWATCH`: no key is watched afterward.
  case unwatch
  /// `CLIENT TRACKING`: its answer says whether it is on.
  case tracking
  /// The ``Marker`` after a subscription command.
  case marker
  /// A client's subscriptions being restored on a new connection, followed by a marker.
  case move
  /// The daemon's `CLIENT UNBLOCK`. The position is the number of the blocked connection.
  case unblock
  /// `CONFIG SET notify-keyspace-events` by a client.
  case configSet
  /// The daemon's `CONFIG GET notify-keyspace-events`.
  case keyspaceEvents
  /// A shared `INFO` or `CONFIG GET`. The position is the question's number.
  case question
  /// `SCRIPT KILL` and similar commands, which bypass all queues. The client gets any reply
  /// unchanged.
  case interrupt
  /// A command of the ``Barrier`` other than its last.
  case barrierMark
  /// The last command of the ``Barrier``.
  case barrier
  /// A command of ``Stamps``. The position is its request's number.
  case stamp

  /// Whether it forwards an app's data command.
  var isAppCommand: Bool { self == .client || self == .driverLock || self == .driverRelease }

  /// Whether the reply takes a position in the client's order.
  var hasPosition: Bool {
    switch self {
    case .client, .sessionCall, .driverLock, .driverRelease, .kill, .scriptLoad, .configSet,
      .transactionBegin, .transactionEnd, .unwatch, .tracking, .interrupt:
      true
    case .own, .lead, .keysScan, .marker, .move, .unblock, .keyspaceEvents, .question, .setup,
      .barrierMark, .barrier, .stamp:
      false
    }
  }
}

/// Adjacent commands of one client whose replies are due.
struct InFlightEntry {
  static let countMax: UInt32 = 512

  var client: SlotID<Client>
  var position: UInt64
  var byteCount: Int
  var count: UInt32
  var answered: UInt32
  var kind: EntryKind
  /// The client asked for no reply (`CLIENT REPLY OFF`).
  var isSilent: Bool
  /// Whether every command is known to be a plain write (``CommandRow/isPlainWrite``).
  var arePlainWrites = false
  /// How many times Redis has rejected the command. Nonzero only if ``count`` is 1.
  var tries: UInt8 = 0
  /// The class for the latency since ``sentMicroseconds``; nil if it is not measured.
  var traffic: TrafficClass?
  var sentMicroseconds: Int64 = 0
}

/// The command that the next reply of a link answers.
struct DueReply {
  let client: SlotID<Client>
  var position: UInt64
  let kind: EntryKind
  let isSilent: Bool
  let releasedBytes: Int
  var tries: UInt8 = 0
  /// The class for the latency since ``sentMicroseconds``; nil if it is not measured.
  var traffic: TrafficClass?
  var sentMicroseconds: Int64 = 0

  /// Whether the client gets to see the reply.
  var isSeen: Bool { !isSilent && kind != .kill }
}

/// A link's retransmission queue: bytes stay until their reply has come.
struct InFlightQueue {
  /// The bytes up to the end of the last large command, which stays in the buffer that received it.
  /// No entry spans two pieces.
  private var pieces: Deque<ArraySlice<UInt8>> = []
  /// The bytes after ``pieces``, which is all of them if no command is large.
  private(set) var bytes: [UInt8] = []
  /// Where ``bytes`` begins. Offsets count from the start of the first piece.
  private var bytesOffset = 0
  private(set) var entries: Deque<InFlightEntry> = []
  /// Where the first entry's bytes begin.
  private(set) var firstOffset = 0
  /// Bytes before this were handed to the connection.
  private(set) var sentOffset = 0
  private(set) var replyCount = 0
  private(set) var answeredCount: UInt64 = 0
  /// ``answeredCount`` once all replies that are due have come.
  var countAtEnd: UInt64 { answeredCount + UInt64(replyCount) }

  /// A larger buffer is freed once it is empty.
  private static let capacityKept = 256 << 10
  private static let compactAbove = 64 << 10

  var isEmpty: Bool { entries.isEmpty }
  var firstKind: EntryKind? { entries.isEmpty ? nil : entries[entries.startIndex].kind }
  /// The first entry, if all of its bytes were sent.
  var firstIfSent: InFlightEntry? {
    guard let first = entries.first, firstOffset + first.byteCount <= sentOffset else { return nil }
    return first
  }
  var retainedBytes: Int { bytesOffset + bytes.count - firstOffset }
  var unsentBytes: Int { bytesOffset + bytes.count - sentOffset }
  var hasLargeCommand: Bool { bytesOffset > 0 }

  /// Sets the rejection count of the last command, which must have its own entry.
  mutating func noteTries(_ tries: UInt8) {
    guard let last = entries.indices.last else { return }
    precondition(entries[last].count == 1, "a refused command has an entry of its own")
    entries[last].tries = tries
  }

  /// Adds `count` commands. Consecutive commands of one client and kind share an entry, unless each
  /// must be inspected with its reply (`isSingle`).
  mutating func append(
    _ command: UnsafeRawBufferPointer, client: SlotID<Client>, position: UInt64, kind: EntryKind,
    isSilent: Bool = false, isSingle: Bool = false, traffic: TrafficClass? = nil,
    nowMicroseconds: Int64 = 0, count: UInt32 = 1, arePlainWrites: Bool = false
  ) {
    let isBehindOthers = !bytes.isEmpty
    bytes.append(contentsOf: command)
    replyCount += Int(count)
    if kind == .client, !isSingle, isBehindOthers, let last = entries.indices.last,
      entries[last].client == client, entries[last].kind == .client,
      entries[last].count + count <= InFlightEntry.countMax,
      entries[last].isSilent == isSilent, entries[last].traffic == traffic,
      entries[last].sentMicroseconds == nowMicroseconds,
      entries[last].position + UInt64(entries[last].count) == position
    {
      if !arePlainWrites { entries[last].arePlainWrites = false }
      entries[last].count += count
      entries[last].byteCount += command.count
      return
    }
    entries.append(
      InFlightEntry(
        client: client, position: position, byteCount: command.count, count: count, answered: 0,
        kind: kind, isSilent: isSilent, arePlainWrites: arePlainWrites, traffic: traffic,
        sentMicroseconds: nowMicroseconds))
  }

  /// Adds a large command without copying it, which would stall all of the worker's clients.
  mutating func append(large command: ArraySlice<UInt8>, as entry: InFlightEntry) {
    precondition(entry.count == 1 && entry.byteCount == command.count)
    if !bytes.isEmpty { pieces.append(bytes[...]) }
    pieces.append(command)
    bytesOffset += bytes.count + command.count
    bytes = []
    replyCount += 1
    entries.append(entry)
  }

  /// Passes the unsent bytes to `send`, piece by piece, until it accepts fewer than it is offered.
  mutating func takeUnsent(_ send: (UnsafeRawBufferPointer) -> Int) {
    while unsentBytes > 0 {
      let (offered, taken) = withBytes(from: sentOffset) { ($0.count, send($0)) }
      sentOffset += taken
      if taken < offered { return }
    }
  }

  /// Passes at most `byteCount` unsent bytes to `send`. Returns how many were accepted.
  mutating func takeUnsent(_ byteCount: Int, _ send: (UnsafeRawBufferPointer) -> Int) -> Int {
    var left = byteCount
    takeUnsent { bytes in
      let taken = left > 0 ? send(UnsafeRawBufferPointer(rebasing: bytes.prefix(left))) : 0
      left -= taken
      return taken
    }
    return byteCount - left
  }

  /// Makes the last bytes unsent again, because Redis has discarded them.
  mutating func rewind(_ byteCount: Int) {
    precondition(sentOffset - byteCount >= firstOffset)
    sentOffset -= byteCount
  }

  /// The first entry with unsent bytes: its index, its offset and the number of its first command.
  var firstUnsent: (index: Int, offset: Int, number: UInt64) {
    var (index, offset, number) = (entries.count, sentOffset + unsentBytes, countAtEnd)
    while offset > sentOffset {
      index -= 1
      offset -= entries[index].byteCount
      number -= UInt64(entries[index].count)
    }
    return (index, offset, number)
  }

  var mayHaveUnsentWrite: Bool {
    entries[firstUnsent.index...].contains { $0.traffic != .read && $0.kind.isAppCommand }
  }

  /// The bytes from an offset to the end of its piece.
  @inline(__always)
  func withBytes<Result>(from offset: Int, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
    guard offset >= bytesOffset else { return piece(from: offset).withUnsafeBytes(body) }
    return bytes.withUnsafeBytes {
      body(UnsafeRawBufferPointer(rebasing: $0[(offset - bytesOffset)...]))
    }
  }

  private func piece(from offset: Int) -> ArraySlice<UInt8> {
    var rest = offset
    for piece in pieces {
      if rest < piece.count { return piece.dropFirst(rest) }
      rest -= piece.count
    }
    preconditionFailure("an offset before the last bytes is in a piece")
  }

  /// Removes the command that the next reply answers. Returns nil if no command was sent.
  ///
  /// - Parameter count: How many commands of the first entry to remove. The first is returned.
  mutating func takeReply(count: UInt32 = 1) -> DueReply? {
    guard let first = entries.first else { return nil }
    precondition(first.answered + count <= first.count)
    let isLast = first.answered + count == first.count
    guard isLast ? firstOffset + first.byteCount <= sentOffset : firstOffset < sentOffset
    else { return nil }
    replyCount -= Int(count)
    answeredCount += UInt64(count)
    if isLast {
      entries.removeFirst()
      firstOffset += first.byteCount
      releaseAnswered()
    } else {
      entries[entries.startIndex].answered += count
    }
    return DueReply(
      client: first.client, position: first.position + UInt64(first.answered), kind: first.kind,
      isSilent: first.isSilent, releasedBytes: isLast ? first.byteCount : 0, tries: first.tries,
      traffic: first.traffic, sentMicroseconds: first.sentMicroseconds)
  }

  /// Bytes of the first entry, for a look at the command that is being answered.
  func firstEntryBytes<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result? {
    guard let first = entries.first else { return nil }
    return withBytes(from: firstOffset) {
      body(UnsafeRawBufferPointer(rebasing: $0[..<first.byteCount]))
    }
  }

  mutating func removeAll() {
    self = InFlightQueue()
  }

  private mutating func releaseAnswered() {
    if hasLargeCommand {
      guard let piece = pieces.first, firstOffset == piece.count else { return }
      pieces.removeFirst()
      bytesOffset -= firstOffset
      sentOffset -= firstOffset
      firstOffset = 0
    } else if firstOffset == bytes.count {
      bytes.removeAll(keepingCapacity: bytes.capacity <= Self.capacityKept)
      sentOffset = 0
      firstOffset = 0
    } else if firstOffset > Self.compactAbove && firstOffset > bytes.count / 2 {
      bytes.releaseFirst(firstOffset)
      sentOffset -= firstOffset
      firstOffset = 0
    }
  }
}
