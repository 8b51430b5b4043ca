// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Proxy
import RESP
import Monitor
import Settings
import Synchronization
import Systemd

/// Handles the administrative commands. Replies are maps, which `holdfast` formats.
package struct Console: Sendable {
  let daemon: RunningDaemon
  let reloader: Reloader

  package init(daemon: RunningDaemon, reloader: Reloader) {
    self.daemon = daemon
    self.reloader = reloader
  }

  func answer(_ ask: ConsoleAsk) async -> ConsoleAnswer {
    let words = ask.words.dropFirst()
    switch ask.words.first?.uppercased() {
    case "HOLDFAST.HELP": return ConsoleAnswer(.array(Self.help.map { .text($0) }))
    case "HOLDFAST.STATUS":
      return ConsoleAnswer((try? await daemon.statusSnapshot())?.status ?? Self.stopping)
    case "HOLDFAST.EVENTS": return ConsoleAnswer(eventList(Array(words)))
    case "HOLDFAST.WATCH": return watch(Array(words), ask.version)
    case "HOLDFAST.CONFIG": return ConsoleAnswer(daemon.live.answer)
    case "HOLDFAST.RELOAD": return ConsoleAnswer(await reloader.reload(askedBy: ask.asker))
    case "CLIENT":
      guard let text = try? await daemon.gateway.clientLines(ClientFilter(words.last ?? "")) else {
        return ConsoleAnswer(Self.stopping)
      }
      return ConsoleAnswer(.verbatim("txt", Array(text.utf8)))
    case "HOLDFAST.DOCTOR": return ConsoleAnswer(await doctor(Array(words)))
    case "HOLDFAST.DRILL": return ConsoleAnswer(await drill(Array(words), askedBy: ask.asker))
    case "HOLDFAST.CLUSTER": return ConsoleAnswer(await cluster(Array(words), askedBy: ask.asker))
    case "HOLDFAST.TOP": return ConsoleAnswer(await top())
    case "HOLDFAST.METRICS":
      return ConsoleAnswer(await snapshot { .verbatim("txt", Array($0.metrics.utf8)) })
    case "HOLDFAST.CLIENTS": return ConsoleAnswer(await clients())
    default: return ConsoleAnswer(.error("ERR unknown command; HOLDFAST.HELP lists the commands"))
    }
  }

  /// The lines of `HOLDFAST.HELP`, in the form of Redis' `CLIENT HELP`.
  static let help = [
    "HOLDFAST.PING -- Return READY or WAITING. HOLDFAST.STATUS has the reason.",
    "HOLDFAST.STATUS -- Return the state of the master, sentinels, replicas and connections.",
    "HOLDFAST.TOP -- Return request counts, latencies and connected processes.",
    "HOLDFAST.FAILOVERS [count] -- Return recent failovers and outages, newest first.",
    "HOLDFAST.EVENTS [SINCE id] [COUNT n] -- Return recent events, oldest first.",
    "HOLDFAST.WATCH [OFF] -- Push new events to this connection. Requires HELLO 3.",
    "HOLDFAST.DOCTOR [STOP ms] [ALLOW network ...] -- Check the deployment and recommend fixes.",
    "HOLDFAST.LOCKS -- Return the locks that this host holds or waits for.",
    "HOLDFAST.CLIENTS -- Return the connected processes.",
    "HOLDFAST.CONFIG -- Return every setting with its value and source.",
    "HOLDFAST.RELOAD -- Reload the configuration.",
    "HOLDFAST.METRICS -- Return the metrics in the Prometheus text format.",
    "HOLDFAST.DRILL PLANNED [master [LAGGING]] -- Start a real switchover. A cluster needs master. "
      + "The subcommand DELAY returns the milliseconds until one would pause writes least. "
      + "With Sentinel, PLANNED SYNCED refuses a lagging replica, PLANNED LAGGING accepts one, "
      + "and PAUSES returns 1 if the master would be paused.",
    "HOLDFAST.CLUSTER SEEDS|ACCEPT node-id -- Return the seeds' cluster, or switch to it.",
    "HOLDFAST.DURABILITY [mode] -- Get or set the durability of this connection's writes.",
    "HOLDFAST.HELP -- Print this help.",
  ]

  private func snapshot(_ reply: (Snapshot) -> RESPValue) async -> RESPValue {
    (try? await daemon.checkedSnapshot()).map(reply) ?? Self.stopping
  }

  // MARK: Events

  /// `HOLDFAST.EVENTS [SINCE id] [COUNT n]`.
  private func eventList(_ words: [String]) -> RESPValue {
    var since: Int64 = 0
    var count = EventLog.entriesMax
    guard words.count.isMultiple(of: 2) else { return Self.eventSyntax }
    for index in stride(from: 0, to: words.count, by: 2) {
      guard let number = Int64(words[index + 1]), number >= 0 else { return Self.eventSyntax }
      switch words[index].uppercased() {
      case "SINCE": since = number
      case "COUNT": count = Int(clamping: number)
      default: return Self.eventSyntax
      }
    }
    return .array(daemon.events.entries(since: since, count: count).map(\.value))
  }

  private static let eventSyntax = RESPValue.error(
    "ERR syntax: HOLDFAST.EVENTS [SINCE id] [COUNT n]")

  /// `HOLDFAST.WATCH [OFF]`.
  private func watch(_ words: [String], _ version: RESPVersion) -> ConsoleAnswer {
    guard version == .three else {
      return ConsoleAnswer(.error("ERR HOLDFAST.WATCH requires RESP3; send HELLO 3 first"))
    }
    switch words.map({ $0.uppercased() }) {
    case []: return ConsoleAnswer(.simple("OK"), isWatching: true)
    case ["OFF"]: return ConsoleAnswer(.simple("OK"), isWatching: false)
    default: return ConsoleAnswer(.error("ERR syntax: HOLDFAST.WATCH [OFF]"))
    }
  }

  // MARK: Clients

  /// Connection totals for each process.
  func clients() async -> RESPValue {
    guard let all = try? await daemon.gateway.connections() else { return Self.stopping }
    let byProcess = Dictionary(grouping: all) { $0.peer?.pid ?? 0 }
    let rows = byProcess.sorted { $0.key < $1.key }.map { pid, connections in
      let peer = connections.first?.peer
      let names = Set(connections.flatMap { [$0.name, $0.library] }).filter { !$0.isEmpty }
      return RESPValue.fields([
        ("pid", .integer(Int64(pid))), ("uid", peer.map { .integer(Int64($0.uid)) } ?? .null),
        ("connections", .count(connections.count)),
        ("commands", .integer(Int64(connections.reduce(0) { $0 + $1.commands }))),
        ("outstanding", .count(connections.reduce(0) { $0 + $1.outstanding })),
        ("waiting", .count(connections.filter(\.isWaiting).count)),
        ("idle-ms", .integer(connections.map(\.idleMilliseconds).min() ?? 0)),
        ("names", .array(names.sorted().map { .text($0) })),
      ])
    }
    return .array(rows)
  }

  static let stopping = RESPValue.error("ERR the daemon is stopping")
}

/// Stands in for the console while the daemon starts: the console needs a running gateway, and the
/// gateway needs a console.
package final class ConsoleHolder: Sendable {
  private let console = Mutex<Console?>(nil)

  package init() {}

  /// Routes all later commands to this console.
  package func fill(_ console: Console) { self.console.withLock { $0 = console } }

  /// The console's answer, or an error that says that the daemon is starting.
  package func answer(_ ask: ConsoleAsk) async -> ConsoleAnswer {
    guard let console = console.withLock({ $0 }) else {
      return ConsoleAnswer(.error("ERR the daemon is starting; try again"))
    }
    return await console.answer(ask)
  }
}
