// SPDX-License-Identifier: Apache-2.0
import RESP
import TestSupport

/// The apps of a scenario, without I/O: it chooses their requests and records their replies.
///
/// Each app has one connection and one pipeline in flight, and never repeats a command. It uses
/// the keys of one group, so that an outage of one shard does not delay the other shards' apps.
package struct AppTraffic: Sendable {
  package enum Role: Sendable {
    case web, worker, publisher, subscriber, sessions, locks
    /// One of the ``Browser``'s tabs.
    case tab

    /// Whether the app connects for each request, as a PHP process does.
    package var reconnects: Bool { self == .publisher }
  }

  package struct App: Sendable {
    package let role: Role
    let group: Int?
    /// Only tabs use other hosts than the first.
    package fileprivate(set) var host = 0
    fileprivate var random: SeededGenerator
    /// The indexes of the exchanges that await replies.
    fileprivate var pending: [Int] = []
    fileprivate var isSubscribed = false
    /// The sessions or locks that it has not tried to end, oldest first.
    fileprivate var held: [(token: Int, receipt: String)] = []
  }

  /// The apps switch to a new script this often, as after a deployment.
  private static let scriptLifeMilliseconds: Int64 = 4000

  package private(set) var apps: [App] = []
  private(set) var exchanges: [AppExchange] = []
  /// The tokens of the messages that the subscriber has received, each with the number of its
  /// connections that had been closed by then.
  private(set) var messages: [Int: Int] = [:]
  private(set) var closedSubscriptionCount = 0
  private(set) var browser = Browser()
  /// Replies to no request.
  private(set) var surplusReplies: [RESPValue] = []
  private let waitMilliseconds: Int64

  /// - Parameter browsingHosts: How many app hosts serve two tabs each.
  init(_ scenario: Scenario, browsingHosts: Int) {
    waitMilliseconds = scenario.settings.waitMilliseconds
    var random = SeededGenerator(seed: ~scenario.seed)
    var roles: [(Role, Int?)] = [(.publisher, nil), (.subscriber, nil)]
    for group in 0..<scenario.shardCount {
      roles += [(.web, group), (.web, group), (.worker, group)]
    }
    if scenario.shardCount == 1 { roles += [(.web, 0), (.web, 0)] }
    roles += [(.sessions, nil), (.locks, nil)]
    apps = roles.map { App(role: $0, group: $1, random: SeededGenerator(seed: random.next())) }
    for tab in 0..<2 * browsingHosts {
      apps.append(
        App(role: .tab, group: nil, host: tab / 2, random: SeededGenerator(seed: random.next())))
    }
  }

  /// How long the app pauses between its pipelines or pages.
  package mutating func pauseMilliseconds(of app: Int) -> Int64 {
    switch apps[app].role {
    case .tab: Int64(apps[app].random.number(in: 0..<600))
    case .sessions, .locks: 120
    case .web, .worker, .publisher, .subscriber: 40
    }
  }

  /// How long a tab's page works before its next command. Nil unless a page is running.
  package func workMilliseconds(of app: Int) -> Int64? { browser.workMilliseconds(of: app) }

  /// Whether the apps have run long enough for each key to exist.
  package var isWarm: Bool { messages.count >= 15 }

  package func isAwaitingReply(_ app: Int) -> Bool { !apps[app].pending.isEmpty }

  /// Whether the app has nothing to receive, so that it can send again.
  package func isIdle(_ app: Int) -> Bool { !isAwaitingReply(app) && !apps[app].isSubscribed }

  /// Starts an idle app's next pipeline, and returns its bytes.
  package mutating func send(_ app: Int, at now: Int64) -> [UInt8] {
    var bytes: [UInt8] = []
    let pipeline = exchanges.count
    let step =
      apps[app].role == .tab ? browser.next(of: app, token: pipeline, &apps[app].random) : nil
    for kind in step.map({ [$0.kind] }) ?? drawKinds(app) {
      let usesUnknownScript = kind == .cachedScript && apps[app].random.oneIn(4)
      let command = AppCommand(
        kind: kind, app: app, group: apps[app].group, token: exchanges.count,
        scriptVersion: usesUnknownScript ? -1 : Int(now / Self.scriptLifeMilliseconds),
        lockWaitMilliseconds: waitMilliseconds,
        subject: kind == .logout || kind == .unlock ? apps[app].held.removeFirst() : nil,
        page: step.map { ($0.arguments, $0.sessionID) })
      apps[app].pending.append(exchanges.count)
      exchanges.append(AppExchange(command, pipeline: pipeline, sent: now))
      for request in command.requests { bytes.writeCommand(request) }
    }
    return bytes
  }

  package mutating func receive(_ reply: RESPValue, by app: Int, at now: Int64) {
    if apps[app].isSubscribed, let parts = reply.elements, parts.first?.text == "message",
      let token = parts.last?.text.flatMap({ Int($0) })
    {
      messages[token] = closedSubscriptionCount
      return
    }
    guard let index = apps[app].pending.first else { return surplusReplies.append(reply) }
    exchanges[index].receive(reply, at: now)
    guard exchanges[index].answered != nil else { return }
    apps[app].pending.removeFirst()
    let kind = exchanges[index].kind
    if kind == .login || kind == .lock, let receipt = reply.elements?.first?.text {
      apps[app].held.append((index, receipt))
    }
    browser.receive(exchanges[index], by: app)
    apps[app].isSubscribed = kind == .subscribe && exchanges[index].succeeded
  }

  /// Records that the daemon has closed the app's connection.
  package mutating func connectionClosed(of app: Int, at now: Int64) {
    // The end of a subscription is recorded as a SUBSCRIBE that got no reply.
    if apps[app].isSubscribed {
      closedSubscriptionCount += 1
      _ = send(app, at: now)
    }
    for index in apps[app].pending {
      exchanges[index].close(at: now)
      browser.receive(exchanges[index], by: app)
    }
    apps[app].pending = []
    apps[app].isSubscribed = false
  }

  /// The keys to read after the run, each with the command that reads it.
  package var finalReads: [String: [String]] {
    let reads = exchanges.filter { $0.kind.isTimedWrite }.map { $0.command.finalRead }
    return Dictionary(reads.map { ($0[1], $0) }) { first, _ in first }
  }

  /// Every reply with its command, to compare two runs.
  package var transcript: [String] { exchanges.map { "\($0.command.token): \($0.replies)" } }

  /// The commands of a pipeline differ in kind, so that only a read and a `SET` share a key.
  private mutating func drawKinds(_ app: Int) -> [AppCommand.Kind] {
    switch apps[app].role {
    case .tab: preconditionFailure("the browser chooses a tab's commands")
    case .publisher: return [.publish]
    case .subscriber: return [.subscribe]
    case .worker: return [apps[app].random.pick([.pop, .blockingPop])]
    case .sessions: return [endsOldest(app) ? .logout : .login]
    case .locks: return [endsOldest(app) ? .unlock : .lock]
    case .web:
      if apps[app].random.oneIn(4) {
        return [apps[app].random.pick([.transaction, .transaction, .scriptTransaction])]
      }
      let kinds: [AppCommand.Kind] = [
        .read, .set, .append, .increment, .script, .cachedScript, .function, .enqueue,
      ]
      let count = apps[app].random.pick([1, 1, 2, 3])
      return Array(kinds.shuffled(using: &apps[app].random).prefix(count))
    }
  }

  /// Half of the sessions and locks stay until the end, so that their loss shows.
  private mutating func endsOldest(_ app: Int) -> Bool {
    !apps[app].held.isEmpty && apps[app].random.oneIn(3)
  }
}
