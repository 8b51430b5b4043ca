// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import Scenarios
import Synchronization
import TestSupport

/// Runs a scenario's apps against a daemon, each on a thread, and samples `holdfast status`.
final class ScenarioApps: Sendable {
  /// Longer than the longest wait followed by a command timeout.
  private static let replyMillisecondsMax: Int64 = 30_000

  let run: Mutex<ScenarioRun>
  private let daemon: Daemon
  private let start = ContinuousClock.now
  private let isStopping = Flag()

  init(_ scenario: Scenario, _ daemon: Daemon) {
    run = Mutex(ScenarioRun(scenario, pauseMillisecondsMax: EventOperator.pauseMillisecondsMax))
    self.daemon = daemon
  }

  var now: Int64 { Int64((ContinuousClock.now - start).inMilliseconds) }

  /// Runs the apps during `body`, and then waits for their last replies.
  func serve(during body: @Sendable () async throws -> Void) async throws {
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      defer { isStopping.set() }
      for app in run.withLock({ $0.traffic.apps.indices }) {
        tasks.addWatchedTask { try await LabThread.run { try self.runApp(app) } }
      }
      tasks.addWatchedTask { try await self.sampleStatus() }
      try await body()
      isStopping.set()
      try await tasks.waitForAll()
    }
  }

  private func runApp(_ app: Int) throws {
    let role = run.withLock { $0.traffic.apps[app].role }
    var client = try BlockingClient(daemon.endpoint)
    while !isStopping.isSet {
      do {
        try client.write(run.withLock { $0.traffic.send(app, at: now) })
        guard try receive(for: app, on: client) else { return }
        if role.reconnects { client = try BlockingClient(daemon.endpoint) }
      } catch LabError.closed {
        run.withLock { $0.traffic.connectionClosed(of: app, at: now) }
        client = try BlockingClient(daemon.endpoint)
      }
      usleep(UInt32(run.withLock { $0.traffic.pauseMilliseconds(of: app) }) * 1000)
    }
  }

  /// Receives until the app is idle. Returns false if its replies are overdue or the run is over.
  private func receive(for app: Int, on client: BlockingClient) throws -> Bool {
    let deadline = now + Self.replyMillisecondsMax
    while !run.withLock({ $0.traffic.isIdle(app) }) {
      let isAwaitingReply = run.withLock { $0.traffic.isAwaitingReply(app) }
      if isAwaitingReply ? now > deadline : isStopping.isSet { return false }
      do {
        let reply = try client.receive(timeoutMilliseconds: 200)
        let time = now
        run.withLock { $0.traffic.receive(reply, by: app, at: time) }
      } catch LabError.timeout {
        continue
      }
    }
    return true
  }

  private func sampleStatus() async throws {
    let (program, folder) = (try Program.find("holdfast"), try TestDirectory())
    while !isStopping.isSet {
      let (status, output) = try await runProgram(
        program, ["status", "--brief", "--socket", daemon.socketPath], in: folder)
      let sample = ScenarioRun.StatusSample(
        time: now, isHealthy: status == .exited(0), isServing: output.hasPrefix("SERVING"))
      run.withLock { $0.statusSamples.append(sample) }
      try await Task.sleep(for: .milliseconds(600))
    }
  }
}
