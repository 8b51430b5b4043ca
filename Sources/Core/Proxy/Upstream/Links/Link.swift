// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// How far the commands of a link's first entry were parsed, so that no reply parses them again.
struct ReplyCursor {
  var connection: UInt32 = 0
  /// ``InFlightQueue/answeredCount`` when the entry became the first one: it identifies the entry.
  var entry: UInt64 = .max
  var index = 0
  var offset = 0
}

/// A connection to the master with its queue. The link outlives a lost connection and reconnects.
final class Link {
  enum Purpose: Equatable {
    case shared(LinkGroupKey)
    case spare
    case dedicated(ClientID)
    /// Measures replication progress (``Barrier``).
    case barrier
  }

  enum State: Equatable {
    case idle
    case connecting
    case handshake
    case ready
  }

  /// A ``State`` with the data that exists only in that state.
  enum Phase {
    case idle
    case connecting
    case handshake(Handshake)
    case ready
  }

  /// A handshake in progress. It is a class so that it can change in place.
  final class Handshake {
    var steps: LinkHandshake
    /// Request bytes that the connection has not accepted yet.
    var unsent: [UInt8]

    init(_ steps: LinkHandshake, unsent: [UInt8]) {
      self.steps = steps
      self.unsent = unsent
    }
  }

  let slot: Int
  /// The worker keeps its upstreams for as long as it has links.
  unowned(unsafe) let upstream: Upstream
  var connection: UInt32 = 0
  var assignment: LinkPool.Assignment
  var phase = Phase.idle { didSet { updateIsReady() } }
  /// Set while the link carries only retries of commands that may have broken its last connection:
  /// the generation of the master that closed it.
  var isolatedGeneration: UInt64? { didSet { updateIsReady() } }
  /// Whether the link accepts new commands. Stored, because every command asks.
  private(set) var isReady = false
  var generation: UInt64 = 0
  var facts = LinkFacts()
  /// The database and protocol version that the connection is set to.
  var prepared = LinkGroupKey(database: 0, version: .two)
  /// What the connection authenticated with: needed again after `RESET`.
  var credentials: Credentials?
  var reauthentication: Reauthentication?
  /// When its blocking command may next be interrupted for a changed password.
  var nextUnblockMilliseconds = Int64.min
  var queue = InFlightQueue()
  /// Nil unless the connection was used with `durability.exactlyOnce`.
  var wire: Envelopes.Wire?
  var deferred = DeferredQueue()
  /// Where the command that is being answered begins in its entry, as far as that is known.
  var place = ReplyCursor()
  var scanner: ReplyScanner
  var input: [UInt8] = []
  var usage = Budget.LinkUsage()
  /// How many bytes of an oversized reply were dropped; nil if the reply is kept.
  var discardedBytes: Int?
  var isOutputQueued = false
  var isWritable = true
  /// Whether it is dedicated to one command that kills a script.
  var isInterrupting = false

  var staleConnections = StaleConnections() { didSet { if isShared { upstream.noteStaleLinks() } } }

  /// See ``LinkGroupKey/isForWrites``.
  let isForWrites: Bool
  /// On a write link, the replicas that the unsent writes will need.
  var upcomingReplicas: ReplicaChoice?
  /// Whether the last flush left no bytes unsent.
  var wasFlushed = true

  /// The client whose command was sent last, and when a command last followed another client's.
  var lastClient = ClientID.nobody
  var sharedMilliseconds = Int64.min / 2

  /// When the first unanswered command was sent, or the last reply came.
  var progressMilliseconds: Int64 = 0
  var connectMilliseconds: Int64 = 0
  var failureCount = 0

  init(slot: Int, assignment: LinkPool.Assignment, upstream: Upstream) {
    self.slot = slot
    self.assignment = assignment
    self.upstream = upstream
    isForWrites = if case .shared(let key) = assignment.purpose { key.isForWrites } else { false }
    scanner = ReplyScanner(limits: upstream.configuration.replyLimits)
  }

  var purpose: Purpose { assignment.purpose }

  var state: State {
    switch phase {
    case .idle: .idle
    case .connecting: .connecting
    case .handshake: .handshake
    case .ready: .ready
    }
  }

  var id: LinkID { LinkID(slot: slot, connection: connection) }
  var isDiscarding: Bool { discardedBytes != nil }

  /// Whether a new command would wait noticeably: behind many commands, a large one, or a large
  /// reply.
  var isBusy: Bool { queue.replyCount >= 64 || carriesLargeData }

  var carriesLargeData: Bool {
    queue.hasLargeCommand || input.count >= 64 << 10 || isDiscarding
  }

  var isShared: Bool {
    switch purpose {
    case .shared: true
    case .spare, .dedicated, .barrier: false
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
    phase = .idle
    reauthentication = nil
    input = []
    discardedBytes = nil
    scanner.reset()
    isWritable = true
  }
}
