// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Native commands that wait, and sessions whose end no replica has confirmed.
struct Natives {
  /// What native commands are read and run with.
  private(set) var context: SessionContext
  /// What is known of sessions that were used last.
  private(set) var hints = SessionHints()
  /// Native commands that wait for a time, a master or the end of a fence.
  private(set) var waiters: [(ClientID, UInt64)] = []
  /// Compressed data of clients' next commands, each with its command's number.
  private var packed: [ClientID: (command: UInt64, data: StoredData)] = [:]
  private var denials: Denials
  private var pendingEpochs = PendingEpochs()
  private var sessions: SessionConfiguration
  /// What makes these ends certain.
  var pendingEnds = PendingEnds()
  /// What clients' commands have left to be tidied up. What is beyond a few is met and dropped
  /// later.
  private var remainders: [SessionOperation] = []
  /// New sessions of this turn that are still to be counted, each list for one call on one link.
  private var activations: [(linkChoice: Int, entries: [Activation])] = []
  /// Clients that have left, and whose commands are still being finished.
  private(set) var absent: [ClientID] = []
  /// The clients in whose names the daemon runs native commands of its own.
  var ownClients: [OwnWork: ClientID] = [:]

  /// What the daemon does by itself. Calls of the queue of locks must not queue up behind the
  /// others, which may take minutes.
  enum OwnWork: Hashable {
    case locks, ends
    /// On the link of the commands that make the sessions.
    case activations(linkChoice: Int)
  }

  init(_ configuration: ProxyConfiguration) {
    sessions = configuration.sessions
    context = SessionContext(configuration.sessions)
    denials = Denials(countMax: configuration.denialsMax)
  }

  mutating func reconfigure(_ configuration: SessionConfiguration) {
    sessions = configuration
    context = SessionContext(configuration, pendingEpochs: pendingEpochs)
  }

  mutating func learn(_ hint: SessionHint) { hints.learn(hint) }

  /// Another master may have other versions of what is known.
  mutating func masterChanged(at now: Int64) {
    hints = SessionHints()
    pendingEnds.masterChanged(at: now)
  }

  // MARK: Waiting

  mutating func wait(_ client: Client, _ position: UInt64) { waiters.append((client.id, position)) }

  /// Takes out all that wait. The caller adds those again that go on waiting.
  mutating func takeWaiters() -> [(ClientID, UInt64)] {
    defer { waiters = [] }
    return waiters
  }

  mutating func noteAbsent(_ client: ClientID) { absent.append(client) }

  /// Takes out those whose commands are finished.
  mutating func takeAbsent(where isFinished: (ClientID) -> Bool) -> [ClientID] {
    let finished = absent.filter(isFinished)
    if !finished.isEmpty { absent.removeAll(where: isFinished) }
    return finished
  }

  // MARK: New sessions

  var hasActivations: Bool { !activations.isEmpty }

  mutating func activateWithTurn(_ activation: Activation, linkChoice: Int) {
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

  /// The compressed data of a client's next command; nil: they are not compressed yet.
  func packed(of client: Client) -> StoredData? {
    guard !packed.isEmpty, let packed = packed[client.id], packed.command == client.commandCount
    else { return nil }
    return packed.data
  }

  mutating func keepPacked(_ data: StoredData, of client: Client) {
    packed[client.id] = (client.commandCount, data)
  }

  /// Drops the compressed data of a command that is taken, or never will be.
  mutating func forgetPacked(of client: ClientID) { if !packed.isEmpty { packed[client] = nil } }

  // MARK: Ends of sessions

  var hasDenials: Bool { !denials.isEmpty }

  func isDenied(_ handle: String, at now: Int64) -> Bool { denials.has(handle, at: now) }

  mutating func deny(_ denial: PendingDenial, at now: Int64) {
    denials.add(denial.handles, since: now + denial.delayMilliseconds)
    guard let epoch = denial.epoch else { return }
    pendingEpochs.add(epoch)
    reconfigure(sessions)
  }

  mutating func allow(_ denial: PendingDenial) {
    denials.remove(denial.handles)
    guard let epoch = denial.epoch else { return }
    pendingEpochs.remove(epoch)
    reconfigure(sessions)
  }

  /// Whether the daemon has commands of its own to run.
  var hasOwnWork: Bool { !pendingEnds.isEmpty || !remainders.isEmpty || !absent.isEmpty }

  private static let remaindersMax = 64

  mutating func tidyLater(_ operation: SessionOperation) {
    if remainders.count < Self.remaindersMax { remainders.append(operation) }
  }

  mutating func takeRemainder() -> SessionOperation? {
    remainders.isEmpty ? nil : remainders.removeFirst()
  }
}
