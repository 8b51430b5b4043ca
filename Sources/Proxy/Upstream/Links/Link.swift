// SPDX-License-Identifier: Apache-2.0
import RESP

/// How far the commands of a link's first entry were parsed, so that no reply parses them again.
struct AnsweredPlace {
  var connection: UInt32 = 0
  /// ``InFlightQueue/answeredCount`` when the entry became the first one: it identifies the entry.
  var entry: UInt64 = .max
  var index = 0
  var offset = 0
}

/// A connection to the master, with its queue. When the connection is lost, the link stays and gets
/// another one.
final class Link {
  enum Purpose: Equatable {
    case shared(LinkGroupKey)
    case spare
    case leased(ClientID)
    /// Asks how far replication is (``Barrier``).
    case barrier
  }

  enum State: Equatable {
    case idle
    /// The connection is being made.
    case connecting
    case handshake
    case ready
  }

  let slot: Int
  /// Written by ``LinkTable`` alone, as is ``leasedProcess``.
  var purpose: Purpose
  /// The process of the client that has leased it.
  var leasedProcess: UInt64?
  var connection: UInt32 = 0
  var state = State.idle { didSet { updateIsReady() } }
  /// Set while the link carries only retries of commands that may have broken its last connection:
  /// the generation of the master that closed it.
  var isolatedGeneration: UInt64? { didSet { updateIsReady() } }
  /// Whether the link accepts new commands. Stored, because every command asks.
  private(set) var isReady = false
  var generation: UInt64 = 0
  var facts = LinkFacts()
  var handshake: LinkHandshake?
  /// The database and protocol version that the connection is set to.
  var prepared = LinkGroupKey(database: 0, version: .two)
  /// What the connection authenticated with: needed again after `RESET`.
  var credentials: Credentials?
  var reauthentication: Reauthentication?
  /// When its blocking command may next be interrupted for a changed password.
  var nextUnblockMilliseconds = Int64.min
  /// Bytes of a handshake, not yet handed over.
  var greeting: [UInt8] = []

  var queue = InFlightQueue()
  var deferred = DeferredQueue()
  /// Where the command that is being answered begins in its entry, as far as that is known.
  var place = AnsweredPlace()
  var scanner: ReplyScanner
  /// Bytes of an unfinished reply.
  var input: [UInt8] = []
  /// Written by ``Budget`` alone.
  var countedInputBytes = 0
  /// How much of the arriving reply was dropped, as the reply is too large; nil: the reply is kept.
  var discardedBytes: Int?
  var isOutputQueued = false
  var isWritable = true
  /// It is leased for one command that ends a script (``Shard/interrupt(_:_:)``).
  var isInterrupting = false

  var predecessors = Predecessors()

  /// The client whose command was sent last, and when a command last followed another client's.
  var lastClient = ClientID.nobody
  var sharedMilliseconds = Int64.min / 2

  /// When the first unanswered command was sent, or the last reply came.
  var progressMilliseconds: Int64 = 0
  var connectMilliseconds: Int64 = 0
  var failureCount = 0

  init(slot: Int, purpose: Purpose, limits: ScanLimits) {
    self.slot = slot
    self.purpose = purpose
    scanner = ReplyScanner(limits: limits)
  }

  var id: LinkID { LinkID(slot: slot, connection: connection) }
  var isDiscarding: Bool { discardedBytes != nil }

  /// Whether a new command would wait noticeably: behind many commands, a large one, or a large
  /// reply.
  var isBusy: Bool {
    queue.replyCount >= 64 || queue.hasLargeCommand || input.count >= 64 << 10 || isDiscarding
  }

  var isShared: Bool {
    switch purpose {
    case .shared: true
    case .spare, .leased, .barrier: false
    }
  }

  /// How long to wait before the next attempt: 20 ms, doubled each time, at most a second.
  var backoffMilliseconds: Int64 {
    failureCount == 0 ? 0 : min(1_000, 20 << Int64(min(failureCount - 1, 6)))
  }

  private func updateIsReady() { isReady = state == .ready && isolatedGeneration == nil }

  /// Forgets the connection; the queue is left alone.
  func disconnect() {
    connection &+= 1
    state = .idle
    handshake = nil
    reauthentication = nil
    greeting = []
    input = []
    discardedBytes = nil
    scanner.reset()
    isWritable = true
  }
}
