// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Synchronization
import TestSupport
import Testing

/// Runs the body with a daemon and stops it, whatever happens.
func withDaemon<R: Sendable>(
  _ daemon: Daemon, _ body: @Sendable (Daemon) async throws -> R
) async throws -> R {
  let result: Result<R, any Error>
  do {
    result = .success(try await body(daemon))
  } catch {
    result = .failure(error)
  }
  await daemon.stop()
  return try result.get()
}

/// A topology and a daemon that follows it, by default with the recommended setup.
func withLab(
  _ options: TopologyOptions = .recommended(), setup: DaemonSetup = .recommended,
  arguments: [String] = [],
  _ body: @Sendable (Topology, Daemon) async throws -> Void
) async throws {
  try await Topology.with(options) { lab in
    let daemon = try await Daemon.start(for: lab, setup: setup, arguments: arguments)
    try await withDaemon(daemon) { try await body(lab, $0) }
  }
}

/// One Redis and a daemon with `redis.address`.
func withFixed(
  _ change: @Sendable (inout TopologyOptions) -> Void = { _ in }, arguments: [String] = [],
  _ body: @Sendable (Topology, Daemon) async throws -> Void
) async throws {
  var options = TopologyOptions()
  options.replicas = 0
  options.sentinels = 0
  change(&options)
  try await Topology.with(options) { lab in
    let daemon = try await Daemon.start(
      arguments: ["--redis", "\(lab.initialMaster.endpoint)"] + arguments)
    try await withDaemon(daemon) { try await body(lab, $0) }
  }
}

/// `--set` for each, as `key=value`.
func setting(_ assignments: String...) -> [String] { assignments.flatMap { ["--set", $0] } }

extension RESPValue {
  /// The first word of an error; nil for all else.
  var errorWord: String? {
    guard case .error(let text) = self else { return nil }
    return text.split(separator: " ").first.map(String.init)
  }

}

extension Daemon {
  /// What it says of itself in `INFO`, without asking Redis.
  func info() async throws -> [String: String] {
    let client = try await connect()
    let reply = try await client.command(["INFO", "HOLDFAST"], timeoutMilliseconds: 30_000)
    let text = reply.text ?? ""
    var fields: [String: String] = [:]
    for line in text.split(separator: "\r\n") {
      let parts = line.split(separator: ":", maxSplits: 1)
      if parts.count == 2 { fields[String(parts[0])] = String(parts[1]) }
    }
    return fields
  }

  /// Waits until requests are served by the given node, or by any other than the given one.
  func waitUntilServing(_ node: Node? = nil, insteadOf old: Node? = nil) async throws {
    try await eventually("daemon serving \(node.map { "\($0)" } ?? "another node")", every: 5) {
      let fields = try await self.info()
      guard fields["holdfast_state"] == "serving", let master = fields["holdfast_master"] else {
        return false
      }
      if let node { return master == "\(node.endpoint)" }
      return old.map { master != "\($0.endpoint)" } ?? true
    }
  }

  /// Waits until so many clients are connected, the one that asks included.
  func waitForClients(_ count: Int) async throws {
    try await eventually("\(count) connected clients", every: 10) {
      try await self.info()["holdfast_clients"] == "\(count)"
    }
  }

  /// What it says does not work as it was set.
  func troubles() async throws -> String {
    let status = try await connect().command("HOLDFAST.STATUS").dictionary ?? [:]
    return (status["troubles"]?.elements ?? []).compactMap(\.text).joined(separator: "; ")
  }

  /// Waits for a text in the log.
  func waitForLog(_ text: String) async throws {
    do {
      try await eventually("'\(text)' in the log", every: 50, holds: { self.log.contains(text) })
    } catch {
      throw LabError.failed("\(error); the log is:\n\(log.suffix(4000))")
    }
  }
}

extension Topology {
  /// `SENTINEL FAILOVER`, again while the last failover's end makes sentinels refuse it.
  func commandFailoverWhenAllowed(by sentinel: Node? = nil) async throws {
    try await eventually("SENTINEL FAILOVER accepted", every: 100) {
      try await self.commandFailover(by: sentinel)
      return true
    }
  }

  /// Shortens Sentinel's timers for the rest of the test, failovers included.
  func shortenSentinelTimers() async throws {
    for sentinel in sentinels { try await sentinel.setTimers(.short) }
  }

  /// The master that the daemon uses, once a majority of the sentinels names it too: it may know of
  /// a promotion before they say so.
  func masterAgreed(with daemon: Daemon) async throws -> Node {
    try await eventually("sentinels and daemon agreeing on the master") {
      let master = try await self.currentMaster()
      return try await daemon.info()["holdfast_master"] == "\(master.endpoint)" ? master : nil
    }
  }
}

/// Runs the body with a folder of its own.
func withDirectory(_ body: @Sendable (TestDirectory) async throws -> Void) async throws {
  try await body(TestDirectory())
}

/// The run of a program to its end: how it ended, and all it wrote.
func runProgram(
  _ program: String, _ arguments: [String], in folder: TestDirectory,
  environment: [String: String] = [:]
) async throws -> (status: RedisLab.ExitStatus, output: String) {
  let name = "run-\(UInt32.random(in: 0...UInt32.max)).log"
  let child = try ChildProcess.start(
    program, arguments: [program] + arguments, environment: environment,
    logFile: "\(folder.path)/\(name)")
  do {
    let status = try await child.wait()
    return (status, folder.read(name))
  } catch {
    await child.kill()
    throw error
  }
}

/// Set once, seen by all.
final class Flag: Sendable {
  private let flag = Atomic<Bool>(false)

  var isSet: Bool { flag.load(ordering: .relaxed) }
  func set() { flag.store(true, ordering: .relaxed) }
}
