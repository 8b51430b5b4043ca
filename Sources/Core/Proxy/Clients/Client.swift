// SPDX-License-Identifier: Apache-2.0
import RESP

/// An app's connection: its input, its pending replies, and what it waits for.
///
/// Other modules use this type only as part of ``ClientID``.
package final class Client {
  /// Why a client's next command has to wait.
  enum Block: Hashable {
    /// No verified master, or no link to it yet.
    case master
    /// The command is a write, and writes are fenced.
    case fence
    /// No dedicated connection is available yet.
    case dedicatedLink
    /// Its dedicated connection is being prepared, so the command could run in the wrong database.
    case setup
    /// It has reached its in-flight limit.
    case inFlight
    /// Its earlier commands are waiting for a retry.
    case deferred
    /// All its earlier commands must be answered first.
    case settle
    /// Its running `KEYS` command must be answered first.
    case reply
    /// The confirmations of its subscription commands must arrive first.
    case marker
    /// Redis could not execute the command, so it is handled again after a pause.
    case retry
    /// The command is a read with a very large reply, and is throttled (``LargeReads``).
    case throttle
    /// It waits for a reply that several clients share (``MasterAnswers``).
    case answer
    /// The check of its password, or the reply to it, is delayed.
    case password
    /// Its subscriptions are being restored on a new connection.
    case moving
    /// The command's data is being compressed.
    case compressing
    /// It has used up its share of this event-loop iteration.
    case turn
    /// It is being handed over to the new process, after its pending replies.
    case handOver
    /// It is closed once its pending replies are written.
    case closing
  }

  enum ReplyMode: Equatable {
    case on, off
    /// The next command is not answered.
    case skipNext
  }

  /// On whose behalf a client's commands run.
  enum Origin {
    /// An app's open connection.
    case connection
    /// An app that disconnected in the middle of a session command, which is being completed.
    case departed
    /// The daemon, for locks.
    case daemon
    /// The daemon, for revocations and cleanup. These commands are independent of each other.
    case background
    /// The daemon, for session statistics. No client waits for these commands, their order does not
    /// matter, and no metric counts them.
    case statistics
    /// Another client, whose commands this ``Lane`` executes on one shard of a cluster.
    case commandLane
    /// The same for the calls of another client's session commands.
    case callLane

    /// Whether a command may not be retried after a later one for the same key was executed.
    var keepsOrder: Bool { self != .statistics && self != .background && self != .callLane }
  }

  private enum Lifecycle {
    case open
    /// The I/O layer was asked to close the connection after writing the remaining replies.
    case closed
    /// The I/O layer was asked to close the connection immediately.
    case aborted
  }

  let id: ClientID
  /// The value of `CLIENT ID`, unique across the host's workers.
  let number: Int64
  let peer: Peer?
  let listenerKind: ListenerKind
  let connectedMilliseconds: Int64
  /// The worker keeps its upstreams for as long as it has clients. Only ``ClusterCommands`` changes
  /// this, between two commands.
  unowned(unsafe) var upstream: Upstream
  private(set) var origin: Origin
  private var lifecycle = Lifecycle.open

  // MARK: State that only its owner can change

  var wait = Waiting.Status()
  var admission: Admission.Status
  var usage = Budget.Usage()
  var durabilitySetting = HeldReplies.Setting()
  var order = ReplyOrder()
  var deadline = Deadline()
  var linkBinding = LinkBinding()
  var deferred = DeferredSummary()
  var pinned = Pinned()
  var sessionRuns = SessionRuns()
  var awaitsOnlySessionCommands: Bool { order.outstanding == sessionRuns.count }
  var clusterRole = ClusterRole.none

  // MARK: Input and output (Worker)

  var scanner: RequestScanner
  /// Unprocessed bytes. The first request starts at `inputOffset`.
  var input: [UInt8] = []
  var inputOffset = 0
  var output: [UInt8] = []
  /// Reply bytes that the I/O layer holds and the kernel has not accepted.
  var unsentBytes = 0
  var commandCount: UInt64 = 0
  var activeMilliseconds: Int64
  /// When the socket stopped accepting replies, or last accepted any.
  var unwritableMilliseconds: Int64 = 0
  /// When a command that waits for ``Block/retry`` is handled again.
  var retryMilliseconds: Int64 = 0
  /// When large reads began to delay this client (``Block/throttle``).
  @Rare var throttledMilliseconds: Int64?
  var isWritable = true
  var isOutputQueued = false
  var isReadPaused = false
  /// Whether a command of its current pipeline has waited to see if the master accepts writes.
  var hasAwaitedWrites = false
  /// Whether its commands are being dispatched right now.
  var isBeingRead = false
  /// Whether backpressure was lifted because the client reads only after it has written everything.
  var isStuck = false
  /// Whether its deadline has passed, so that every command it has sent so far fails immediately.
  var isFailingFast = false
  /// Whether the I/O layer was asked to stop accepting input.
  var isInputEnding = false
  var hasInputEnded = false

  // MARK: Emulated connection state (LocalCommands, Authenticator)

  var version = RESPVersion.two
  var replyMode = ReplyMode.on
  /// Whether `HOLDFAST.DURABILITY` overrides the configured durability.
  var hasOwnDurability = false
  /// Whether the daemon's events are pushed to it.
  var isWatcher = false
  /// Whether it has ever asked for a lock.
  var hasLocks = false
  /// Whether one of this client's session calls has ever used a write link.
  var hasUsedSessionWriteLink = false
  /// Whether it has sent a blocking pop, as the consumers of job queues do.
  var isQueueConsumer = false
  var commitMember = GroupCommit.Member()
  var wrongPasswordCount: Int32 = 0
  var database: Int
  var name: [UInt8] = []
  var libraryName: [UInt8] = []
  var libraryVersion: [UInt8] = []
  @Rare var keysScan: KeysScan?
  @Rare var crossSlotAudit: CrossSlotAudit?
  /// The text of the access rule whose connection limit it counts against.
  @Rare var countedRule: String?

  // MARK: Connections to Redis (Upstream)

  /// Selects a link of its group. A client keeps its link while replies are due, to preserve order.
  var linkChoice: Int
  /// The link of its unanswered session commands, if its last command was one.
  var sessionLink: Link?
  /// The group whose link its next command waits for; nil means its own group.
  @Rare var awaitedGroup: LinkGroupKey?
  /// The generation that received its last write; 0 if it has written nothing.
  var writeGeneration: UInt64 = 0
  /// The position after its last write other than a message.
  var writesEnd: UInt64 = 0
  /// The position after its last scan, whose reply needs a ``ProcessCursor``.
  var scansEnd: UInt64 = 0
  /// The command whose reply was due when its connection broke, and may have caused that.
  @Rare var suspect: (position: UInt64, generation: UInt64, suspicion: Int)?

  /// Redis' limits for unauthenticated clients (`networking.c`, `processMultibulkBuffer`).
  static let restrictedLimits = ScanLimits(
    bulkBytesMax: 16_384, elementsMax: 10, frameBytesMax: 10 * 16_384 + 1024)

  init(
    id: ClientID, number: Int64, peer: Peer?, listenerKind: ListenerKind, origin: Origin,
    upstream: Upstream, configuration: ProxyConfiguration, nowMilliseconds: Int64
  ) {
    self.id = id
    self.number = number
    self.peer = peer
    self.listenerKind = listenerKind
    self.origin = origin
    self.upstream = upstream
    admission = Admission.Status(listenerKind, configuration, at: nowMilliseconds)
    connectedMilliseconds = nowMilliseconds
    activeMilliseconds = nowMilliseconds
    scanner = RequestScanner(
      limits: admission.isRestricted ? Self.restrictedLimits : configuration.requestLimits)
    database = configuration.database
    linkChoice = Int(id.slot) + Int(id.serial)
  }

  var link: Link? { linkBinding.link }
  var block: Block? { wait.block }
  var durability: Durability { durabilitySetting.value }
  var isClosed: Bool { lifecycle != .open }
  var isAborted: Bool { lifecycle == .aborted }
  /// Whether it has no connection.
  var isInternal: Bool { origin != .connection }
  /// Over TCP, a closed connection looks like a half-closed one until a reply is written.
  var mayHaveLeft: Bool { origin == .departed || hasInputEnded }
  var isWaitingForUpstream: Bool { block == .master || block == .fence || block == .dedicatedLink }

  func markClosed() { if lifecycle == .open { lifecycle = .closed } }
  func markAborted() { lifecycle = .aborted }
  func markDeparted() { origin = .departed }

  /// Whether Redis would accept this as a connection or library name.
  static func isValidName(_ bytes: some Collection<UInt8>) -> Bool {
    bytes.allSatisfy { $0 > 32 && $0 < 127 } && bytes.count <= 256
  }

  var inputCount: Int { input.count - inputOffset }

  /// The size of its input, including the scanner's argument offsets.
  var bufferedInputBytes: Int { inputCount == 0 ? 0 : inputCount + scanner.argumentBytes }

  /// Reply bytes that it has not read, as far as is known.
  var unreadBytes: Int { output.count + withheldBytes + unsentBytes }

  /// Reply bytes that wait for a confirmation, or for an earlier reply.
  var withheldBytes: Int { usage.heldBytes + order.bufferedBytes }

  /// The database and protocol version that its commands need.
  var group: LinkGroupKey { LinkGroupKey(database: database, version: version) }

  var dedicatedLink: LinkID? { pinned.link }

  /// When its next command stops blocking, if that command was interrupted and is resuming.
  var blockedUntilMilliseconds: Int64? { pinned.untilMilliseconds(at: order.issued) }

  func consumeInput(_ count: Int) {
    inputOffset += count
    if inputOffset == input.count {
      input.removeAll(keepingCapacity: input.capacity <= 16 << 10)
      inputOffset = 0
    } else if inputOffset > 64 << 10 && inputOffset > input.count / 2 {
      input.releaseFirst(inputOffset)
      inputOffset = 0
    } else if input.count >= [UInt8].largeBytes {
      input.makeRoom(forAnnounced: inputOffset + scanner.bytesNeeded)
    }
  }

  /// Puts a command back in front of the remaining input.
  func unread(_ command: [UInt8]) {
    input.replaceSubrange(0..<inputOffset, with: command)
    inputOffset = 0
    scanner.reset()
  }
}
