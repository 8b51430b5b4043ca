// SPDX-License-Identifier: Apache-2.0
import RESP

/// One app's connection: what it has sent, what it is owed, and what it waits for.
///
/// Only ``Shard`` changes it. Other modules use it in the name of a type alone: ``ClientID``.
public final class Client {
  /// Why a client's next command is not looked at yet.
  enum Block: Hashable {
    /// No verified master, or no link to it yet.
    case master
    /// Its next command writes, and a fence stands.
    case fence
    /// No connection to lease yet.
    case lease
    /// Its leased connection is being prepared: nothing may run in another database before that.
    case setup
    /// It has as much in flight as it may.
    case inFlight
    /// Commands of its own wait to be sent again.
    case deferred
    /// All its replies must have come before the next command.
    case settle
    /// The one command that is running must have been answered (`KEYS`).
    case reply
    /// The confirmations of its subscription commands must have arrived.
    case marker
    /// Redis could not execute its command now: it is taken again a little later.
    case retry
    /// Its next command is a read with a very large reply, and waits for its turn (``LargeReads``).
    case pace
    /// The master is being asked, once for all clients that want the answer (``MasterAnswers``).
    case answer
    /// The password that it gave is not answered yet.
    case guess
    /// Its connection is lost, and its subscriptions are being made again on another one.
    case moving
    /// The data of its next command are being compressed.
    case packing
    /// It has had its share of this turn.
    case turn
    /// The next daemon takes it. This one still gives the client the replies that are due.
    case nextDaemon
    /// It is closed once its replies have come and are written.
    case closing
  }

  /// `CLIENT REPLY`.
  enum ReplyMode: Equatable {
    case on, off
    /// The next command is not answered.
    case skipNext
  }

  let id: ClientID
  /// What `CLIENT ID` says: rises with each client of the host.
  let number: Int64
  let peer: Peer?
  let entrance: Entrance
  /// It may not send all commands: it has not given the password of its entrance yet, or has no
  /// place.
  var isLocked: Bool
  /// Since when it is locked.
  var lockedMilliseconds: Int64
  /// There is no place for it: it may send operators' commands alone.
  var isSurplus = false
  /// Wrong passwords it has given.
  var wrongCount = 0
  let connectedMilliseconds: Int64
  var activeMilliseconds: Int64

  // Its input.
  var scanner: RequestScanner
  /// Bytes not yet taken; the first request begins at `inputOffset`.
  var input: [UInt8] = []
  var inputOffset = 0
  /// Written by ``Waiting`` alone.
  var block: Block?
  /// Its wait has ended without a master: every command that it has sent so far fails at once.
  var isFailingFast = false
  /// When its command is taken again (``Block/retry``).
  var retryMilliseconds: Int64 = 0
  /// Since when large reads hold up its input (``Block/pace``); nil once it waits no more.
  var pacedMilliseconds: Int64?
  /// The first command that had to wait and is not answered yet, and until when it is tried.
  var deadlinePosition: UInt64 = 0
  var deadlineMilliseconds: Int64 = 0
  /// The I/O layer was asked to close it.
  var isClosed = false
  /// The I/O layer was asked to close it at once, even if it has not read all replies.
  var isAborted = false
  var isReadPaused = false
  /// Whether its socket takes more replies; while it does not, no command is taken.
  var isWritable = true
  /// It writes and does not read, and was held back for so long that it is no longer.
  var isStuck = false
  /// Since when ``isWritable`` is false, or when the client last took anything.
  var unwritableMilliseconds: Int64 = 0
  /// The I/O layer was asked to take nothing more from it.
  var isInputEnding = false
  /// Nothing more will come from it.
  var hasInputEnded = false
  /// Its commands are being taken just now.
  var isBeingRead = false
  /// Whether it is in the shard's list of clients to look at again.
  var isResumeQueued = false
  /// Since when a large request of this client is unfinished; nil: there is none.
  var unfinishedSinceMilliseconds: Int64?

  // Its replies.
  var order = ReplyOrder()
  var output: [UInt8] = []
  var isOutputQueued = false
  /// Written by ``Budget`` alone, as are the next two.
  var inFlightBytes = 0
  var countedInputBytes = 0
  var countedOutputBytes = 0
  /// Bytes of replies that the I/O layer holds and the kernel has not taken.
  var unsentBytes = 0
  /// Its commands that wait to be sent again.
  var deferred = DeferredSummary()
  /// The command that was first in line when the client's connection to this generation's master
  /// broke: its reply may be the cause.
  @Rare var suspect: (position: UInt64, generation: UInt64, suspicion: Int)?
  /// Commands before this position may have been executed on a leased connection that was lost.
  /// They are never reported as not executed. For shared connections, see ``deferred``.
  var mayHaveRunBefore: UInt64 = 0
  var replyMode = ReplyMode.on

  // Connection state, emulated.
  var version = RESPVersion.two
  var database: Int
  var name: [UInt8] = []
  var libraryName: [UInt8] = []
  var libraryVersion: [UInt8] = []

  /// Written by ``HeldReplies`` alone.
  var durability = Durability.async
  /// The generation that its last write went to; 0: it has written nothing.
  var writeGeneration: UInt64 = 0

  // Where its commands go.
  /// Which of its group's links. A client stays with one while it is owed replies, so that these
  /// keep their order.
  var linkChoice: Int
  /// Its shared link, once it has used one.
  var link: Link?
  /// What it has begun on a connection of its own.
  var pinned = Pinned()
  /// It has waited for data that it takes away, as workers of job queues do.
  var isWorker = false
  @Rare var keysScan: KeysScan?
  /// What it may do; nil: all but administration.
  @Rare var rule: AccessPolicy.Rule?
  /// The text of the rule whose connections it is one of; nil: of none, as it has no place.
  @Rare var countedRule: String?
  /// How many commands without a reply it may have, and how many bytes they may take.
  var requestsMax: Int
  var bytesMax: Int
  /// Commands it has sent.
  var commandCount: UInt64 = 0
  /// `HOLDFAST.DURABILITY` has set its durability: other settings do not change that.
  var hasOwnDurability = false
  /// It has asked for a lock.
  var hasLocks = false
  /// Every event of the daemon is pushed to it.
  var isWatcher = false
  /// It has no connection: the daemon itself, for native commands of its own, or a client that has
  /// left in the middle of one.
  var isInternal = false
  /// Its commands keep statistics. Nobody waits for them, their order does not matter, and no
  /// figure counts them.
  var isAside = false
  /// Its native commands that are not answered, by their position.
  var natives = NativeRuns()
  /// The group whose link its next command waits for; nil: its own group.
  var awaitedGroup: LinkGroupKey?
  /// The link of its unanswered native commands, if its last command was a native one.
  var nativeLink: Link?

  /// What Redis takes of a client without a password (`networking.c`, `processMultibulkBuffer`).
  static let lockedLimits = ScanLimits(
    bulkBytesMax: 16_384, elementsMax: 10, frameBytesMax: 10 * 16_384 + 1024)

  init(
    id: ClientID, number: Int64, peer: Peer?, entrance: Entrance,
    configuration: ProxyConfiguration, nowMilliseconds: Int64
  ) {
    self.id = id
    self.number = number
    self.peer = peer
    self.entrance = entrance
    isLocked = configuration.guarded.contains(entrance)
    lockedMilliseconds = nowMilliseconds
    connectedMilliseconds = nowMilliseconds
    activeMilliseconds = nowMilliseconds
    scanner = RequestScanner(
      limits: isLocked ? Self.lockedLimits : configuration.requestLimits)
    database = configuration.database
    requestsMax = configuration.inFlightPerClientMax
    bytesMax = configuration.inFlightBytesPerClientMax
    linkChoice = Int(id.slot) + Int(id.serial)
  }

  var inputCount: Int { input.count - inputOffset }

  /// Bytes that its input takes, the list of argument positions included.
  var heldInputBytes: Int { inputCount == 0 ? 0 : inputCount + scanner.argumentBytes }

  /// Bytes of replies that it has not taken, as far as is known.
  var unreadBytes: Int { output.count + order.heldBytes + unsentBytes }

  /// What a connection must speak to carry its commands.
  var group: LinkGroupKey { LinkGroupKey(database: database, version: version) }

  /// Its leased connection.
  var lease: LinkID? { pinned.link }

  /// When its next command stops waiting for data, if that command has waited before and took
  /// nothing.
  var blockedUntilMilliseconds: Int64? { pinned.untilMilliseconds(at: order.issued) }

  /// Drops the first `count` bytes of the input.
  func consumeInput(_ count: Int) {
    inputOffset += count
    if inputOffset == input.count {
      input.removeAll(keepingCapacity: input.capacity <= 16 << 10)
      inputOffset = 0
    } else if inputOffset > 64 << 10 && inputOffset > input.count / 2 {
      input.releaseFirst(inputOffset)
      inputOffset = 0
    }
  }

  /// Puts a command back before all other input, to be taken again.
  func unread(_ command: [UInt8]) {
    input.replaceSubrange(0..<inputOffset, with: command)
    inputOffset = 0
    scanner.reset()
  }
}

/// `KEYS`, answered through `SCAN`: what was found so far.
struct KeysScan {
  let position: UInt64
  let pattern: [UInt8]
  /// The client asked for no reply (`CLIENT REPLY OFF`).
  let isSilent: Bool
  /// The keys in the order they were found; `SCAN` may name a key more than once.
  private(set) var keys: [[UInt8]] = []
  private var seen: Set<[UInt8]> = []

  init(position: UInt64, pattern: [UInt8], isSilent: Bool) {
    self.position = position
    self.pattern = pattern
    self.isSilent = isSilent
  }

  mutating func add(_ key: [UInt8]) { if seen.insert(key).inserted { keys.append(key) } }

  mutating func restart() { (keys, seen) = ([], []) }
}
