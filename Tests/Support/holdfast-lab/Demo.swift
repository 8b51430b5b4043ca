// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Wording

/// Kills a master under load and reports what the clients saw.
struct Demo: Sendable {
  private let terminal: Terminal
  private let daemonPath: String?

  init(_ terminal: Terminal, daemonPath: String?) {
    self.terminal = terminal
    self.daemonPath = daemonPath
  }

  /// Returns true if no request failed and no acknowledged write is missing.
  func run(once: Bool, isCluster: Bool) async throws -> Bool {
    let program = try daemonPath ?? Daemon.find()
    if isCluster {
      return try await ClusterDeployment.with(terminal) {
        try await run(on: $0, program: program, once: once)
      }
    }
    return try await SentinelDeployment.with(terminal) {
      try await run(on: $0, program: program, once: once)
    }
  }

  private func run(on lab: some Deployment, program: String, once: Bool) async throws -> Bool {
    terminal.say("Starting holdfastd with only the servers' addresses.", .step)
    let daemon = try await lab.startDaemon(program)
    do {
      let passed = try await killMaster(lab, daemon)
      if !once { try await stayUp(lab, daemon, program: program) }
      await daemon.stop()
      terminal.say("Stopped all processes and removed their files.")
      if once { terminal.line("Run the demo without --once to try the holdfast command.") }
      return passed
    } catch {
      if !(error is CancellationError) {
        let tail = daemon.log.split(separator: "\n").suffix(15)
        terminal.line("The end of the daemon's log:\n" + tail.joined(separator: "\n"))
      }
      await daemon.stop()
      throw error
    }
  }

  private func killMaster(_ lab: some Deployment, _ daemon: Daemon) async throws -> Bool {
    try await waitForMaster(daemon)
    let durability = try await daemon.connect().command("HOLDFAST.DURABILITY").text ?? "unknown"
    terminal.say("holdfastd is ready. Its durability is \(durability).")
    let master = try await lab.master()
    terminal.say("Client A creates a session and locks it, so client B is refused.", .step)
    let session = try await LockedSession(on: master, of: lab, daemon, terminal)
    let traffic = try Traffic(to: daemon.endpoint)
    defer { traffic.stopSoon() }
    terminal.say(
      "\(Traffic.workers) more clients are using sessions and plain keys, with no retries.", .step
    )
    try await traffic.waitUntilSteady(forMilliseconds: 2000)
    terminal.say("\(traffic.snapshot.requests) requests so far.")

    let killed = (time: ContinuousClock.now, traffic: traffic.now)
    master.killNow()
    terminal.say("Killed the master on port \(master.port) with kill -9.", .bad)
    async let read: Void = session.read()
    try await lab.waitForFailover(of: master)
    try await read
    try await traffic.waitUntilSteady(forMilliseconds: 2000)
    terminal.say("Requests have been succeeding again for two seconds.", .good)
    try await session.saveAndUnlock()
    terminal.say("The session and its lock survived the failover.", .good)

    let totals = try await traffic.stop()
    terminal.say("Checking all \(totals.writes.count) acknowledged writes in Redis.", .step)
    let missing = try await missingWrites(
      totals.writes, daemon.endpoint, owner: await lab.keyOwner())
    let counter = try await daemon.connect().command("GET", Traffic.counterKey).text
    let report = DemoReport(
      totals: totals, missing: missing, counter: counter.flatMap { Int($0) } ?? 0,
      killedAt: killed.traffic,
      milestones: lab.milestones(since: killed.time))
    report.print(on: terminal)
    return report.passed
  }

  private func waitForMaster(_ daemon: Daemon) async throws {
    try await eventually("a master behind holdfastd", within: 20_000) {
      let client = try await daemon.connect()
      let reply = try await client.command(["SETEX", "holdfast-lab:ready", "60", "1"])
      if case .error(let text) = reply { throw LabError.failed(text) }
      return true
    }
  }

  private func missingWrites(
    _ writes: [Traffic.Write], _ endpoint: Endpoint, owner: @escaping KeyOwner
  ) async throws -> [Traffic.Write] {
    try await LabThread.run {
      let reader = DirectReader(owner: owner)
      let client = try BlockingClient(endpoint)
      return try writes.filter { write in
        // Only the daemon knows a session's key and format.
        let reply =
          try write.isSession
          ? client.command(write.read) : reader.command(write.read, key: write.key)
        return !write.matches(reply)
      }
    }
  }

  private func stayUp(_ lab: some Deployment, _ daemon: Daemon, program: String) async throws {
    let path = Self.resolved(program)
    let directory = String(path[..<(path.lastIndex(of: "/") ?? path.endIndex)])
    let master = try await lab.master()
    let crash = "kill -9 \(master.pid.map { "\($0)" } ?? "PID")"
    terminal.line(
      """

      The demo is still running. Try these commands in another terminal:

        export PATH=\(shellQuoted(directory)):$PATH
        export HOLDFAST_SOCKET=\(shellQuoted(daemon.socketPath))
        holdfast status
        id=$(redis-cli -s "$HOLDFAST_SOCKET" SESSION.CREATE hello USER me | head -n 1)
        \(lab.commandsToTry.joined(separator: "\n  "))
        redis-cli -s "$HOLDFAST_SOCKET" SESSION.GET "$id"
        holdfast events

      To crash a master, run '\(crash)'. A dead node is restarted
      after ten seconds. Press Ctrl-C here to stop the demo.

      """)
    for node in lab.nodes where node.isRunning { showPID(of: node) }
    await withTaskGroup(of: Void.self) { group in
      for node in lab.nodes { group.addTask { await keepAlive(node) } }
    }
    terminal.line()
    terminal.say("Stopping.")
  }

  private static func resolved(_ path: String) -> String {
    guard let resolved = realpath(path, nil) else { return path }
    defer { free(resolved) }
    return String(cString: resolved)
  }

  /// Restarts the node whenever it dies, until the demo is interrupted.
  private func keepAlive(_ node: Node) async {
    while !Task.isCancelled {
      try? await Task.sleep(for: .milliseconds(200))
      if node.isRunning { continue }
      // Leaves time for a failover first.
      try? await Task.sleep(for: .seconds(10))
      if Task.isCancelled { return }
      do {
        try await node.restart()
        showPID(of: node)
      } catch {
        terminal.say("\(node) could not be restarted: \(error)", .bad)
      }
    }
  }

  private func showPID(of node: Node) {
    terminal.say("Redis on port \(node.port): \(node.pid.map { "pid \($0)" } ?? "not running")")
  }
}
