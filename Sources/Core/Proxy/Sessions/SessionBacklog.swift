// SPDX-License-Identifier: Apache-2.0
import Sessions

/// The state of ``SessionRunner``: waiting commands, unconfirmed revocations and background work.
struct SessionBacklog {
  private(set) var context: SessionContext
  /// Cached facts about recently used sessions.
  private(set) var hints = SessionHints()
  var reads: VersionReads? { didSet { reconfigure(sessions) } }
  var routes = HostRoutes()
  /// The clients whose `SESSION.LOCK` with the option `GET` has a read in flight.
  var readingAhead: Set<ClientID> = []
  private(set) var waiters: [(ClientID, UInt64)] = []
  /// Compressed data of clients' next commands, each with its command's number.
  private var packed: [ClientID: (command: UInt64, data: StoredData)] = [:]
  private var revokedSessions: RevokedSessions
  private var pendingEpochs = PendingEpochs()
  private(set) var sessions: SessionConfiguration
  /// Retries revocations until a replica has them.
  var revocationRetries = RevocationRetries()
  var postponedRevocations = PostponedRevocations()
  /// Cleanup that clients' commands have left. At most 64 are queued; later commands clean up the
  /// rest lazily.
  private var cleanups: [SessionOperation] = []
  /// This iteration's new sessions that are not counted yet, batched by call and link.
  private var activations: [(linkChoice: Int, entries: [Activation])] = []
  /// Clients that have disconnected while their commands are still running.
  private(set) var absent: [ClientID] = []
  /// How many times any master has been replaced.
  private(set) var masterChangeCount = 0
  var keyFormat = KeyFormatCheck.passed
  private(set) var checksKeyFormat = false
  /// When background work first had a master to run on.
  var firstWorkMilliseconds: Int64?
  /// The internal clients that run the daemon's own session commands.
  var ownClients: [OwnWork: ClientID] = [:]

  /// The kinds of background work. Lock calls have their own client, so that they never queue
  /// behind work that can take minutes.
  enum OwnWork: Hashable {
    case locks, turns, ends, keyFormat
    /// Uses the same link as the commands that create the sessions.
    case activations(linkChoice: Int)
    /// Uses the same link as the clients whose reads it runs.
    case readsAhead(linkChoice: Int)

    var origin: Client.Origin {
      switch self {
      case .locks: .daemon
      case .turns, .ends, .readsAhead: .background
      case .activations, .keyFormat: .statistics
      }
    }
  }

  init(_ configuration: ProxyConfiguration) {
    sessions = configuration.sessions
    context = SessionContext(configuration.sessions)
    revokedSessions = RevokedSessions(countMax: configuration.pendingRevocationsMax)
  }

  mutating func reconfigure(_ configuration: SessionConfiguration) {
    sessions = configuration
    context = SessionContext(configuration, pendingEpochs: pendingEpochs, reads: reads)
  }

  mutating func learn(_ hint: SessionHint) { hints.learn(hint) }

  /// A new master may have different versions of the cached sessions.
  mutating func masterChanged(at now: Int64) {
    hints = SessionHints()
    masterChangeCount += 1
    revocationRetries.masterChanged(at: now)
    // A running check restarts by itself.
    if checksKeyFormat, keyFormat == .passed { keyFormat = .due }
  }

  mutating func requireKeyFormatChecks() {
    if !sessions.isCluster { (checksKeyFormat, keyFormat) = (true, .due) }
  }

  // MARK: Waiting

  mutating func wait(_ client: Client, _ position: UInt64) { waiters.append((client.id, position)) }

  /// Removes and returns all waiters. The caller adds back those that must keep waiting.
  mutating func takeWaiters() -> [(ClientID, UInt64)] {
    defer { waiters = [] }
    return waiters
  }

  mutating func noteDeparted(_ client: ClientID) { absent.append(client) }

  mutating func takeDeparted(where isFinished: (ClientID) -> Bool) -> [ClientID] {
    let finished = absent.filter(isFinished)
    if !finished.isEmpty { absent.removeAll(where: isFinished) }
    return finished
  }

  // MARK: New sessions

  var hasActivations: Bool { !activations.isEmpty }

  mutating func queueActivation(_ activation: Activation, linkChoice: Int) {
    if let last = activations.lastIndex(where: { $0.linkChoice == linkChoice }),
      activations[last].entries.count < Activation.perCallMax
    {
      activations[last].entries.append(activation)
    } else {
      activations.append((linkChoice, [activation]))
    }
  }

  mutating func takeActivations() -> [(linkChoice: Int, entries: [Activation])] {
    defer { activations = [] }
    return activations
  }

  // MARK: Compressed data

  func packed(of client: Client) -> StoredData? {
    guard !packed.isEmpty, let packed = packed[client.id], packed.command == client.commandCount
    else { return nil }
    return packed.data
  }

  mutating func keepCompressed(_ data: StoredData, of client: Client) {
    packed[client.id] = (client.commandCount, data)
  }

  /// Drops the compressed data of a command that was dispatched or abandoned.
  mutating func forgetCompressed(of client: ClientID) {
    if !packed.isEmpty { packed[client] = nil }
  }

  // MARK: Revocations

  var hasRevokedSessions: Bool { !revokedSessions.isEmpty }

  func isRevoked(_ handle: String, at now: Int64) -> Bool { revokedSessions.has(handle, at: now) }

  mutating func enforce(_ revocation: PendingRevocation, at now: Int64) {
    revokedSessions.add(revocation.handles, since: now + revocation.delayMilliseconds)
    guard let epoch = revocation.epoch else { return }
    pendingEpochs.add(epoch)
    reconfigure(sessions)
  }

  mutating func stopEnforcing(_ revocation: PendingRevocation) {
    revokedSessions.remove(revocation.handles)
    guard let epoch = revocation.epoch else { return }
    pendingEpochs.remove(epoch)
    reconfigure(sessions)
  }

  var hasOwnWork: Bool {
    !revocationRetries.isEmpty || postponedRevocations.hasWork || !cleanups.isEmpty
      || !absent.isEmpty
  }

  private static let cleanupsMax = 64

  mutating func queueCleanup(_ operation: SessionOperation) {
    if cleanups.count < Self.cleanupsMax { cleanups.append(operation) }
  }

  mutating func takeCleanup() -> SessionOperation? {
    cleanups.isEmpty ? nil : cleanups.removeFirst()
  }
}
