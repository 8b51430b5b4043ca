// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Synchronization

/// The ports that a process listens on, and its relay if it has one.
struct Place {
  /// The unencrypted port.
  let port: Int
  let tlsPort: Int?
  let relay: Relay?

  /// The announced port, which clients and other nodes use.
  var announcedPort: Int { relay?.port ?? tlsPort ?? port }
}

/// One Redis or Sentinel process of a topology.
package final class Node: Sendable, CustomStringConvertible {
  /// A name such as `redis0` or `sentinel2`.
  package let name: String
  /// The announced port: the relay's if there is one, or else the TLS port if TLS is enabled.
  package let port: Int
  /// The port that the process itself listens on, without TLS.
  package let serverPort: Int
  /// The file that collects the process's output across restarts.
  package let logFile: String
  /// The relay in front of the process, in a topology with ``TopologyOptions/relayed``.
  package let relay: Relay?
  /// The source address of the process's outgoing connections; nil if it has no relay.
  package let source: String?
  package let isSentinel: Bool

  private struct State {
    var process: ChildProcess?
    var isFrozen = false
  }
  private let state = Mutex(State())
  private let tlsPort: Int?
  private let server: Mutex<RedisServer>
  private let folder: String
  private let configuration: String
  private let password: String?
  private var configurationFile: String { "\(folder).conf" }

  /// `configuration` omits the port and the directory. Once started, the process owns the
  /// configuration file and rewrites it when roles change.
  init(
    name: String, isSentinel: Bool, place: Place, tls: TLSFiles?, source: String?,
    folder: TemporaryDirectory,
    server: RedisServer, password: String?, configuration: [String]
  ) throws {
    self.name = name
    self.isSentinel = isSentinel
    serverPort = place.port
    tlsPort = place.tlsPort
    relay = place.relay
    self.source = place.relay == nil ? nil : source
    self.server = Mutex(server)
    self.password = password
    port = place.announcedPort
    self.folder = "\(folder.path)/\(name)"
    logFile = "\(folder.path)/\(name).log"
    guard mkdir(self.folder, 0o700) == 0 else { throw LabError.last("mkdir \(self.folder)") }
    var common = ["bind 127.0.0.1", "port \(serverPort)", "dir \(self.folder)", "daemonize no"]
    if let tls, let tlsPort { common += tls.configuration(port: tlsPort) }
    // Relays identify nodes by their source address. This option requires Redis 7.0.
    let own = self.source.map { ["bind-source-addr \($0)"] } ?? []
    self.configuration = (common + own + configuration).joined(separator: "\n") + "\n"
    try writeFile(configurationFile, self.configuration)
  }

  package var description: String { "\(name):\(port)" }
  /// The address that clients connect to.
  package var endpoint: Endpoint { .tcp("127.0.0.1", port) }
  /// The process id; nil while it is down.
  package var pid: pid_t? { state.withLock { $0.process.flatMap { $0.isRunning ? $0.pid : nil } } }
  /// Whether the process is alive. A frozen process counts as alive.
  package var isRunning: Bool { pid != nil }
  /// Whether the process is alive and not frozen.
  package var isAnswering: Bool { isRunning && state.withLock { !$0.isFrozen } }

  /// Sends SIGKILL and waits for the process to exit.
  package func kill() async { await end(SIGKILL) }

  /// Sends SIGTERM and waits for the process to exit. Redis saves its data if configured to.
  package func terminate() async { await end(SIGTERM) }

  /// Sends SIGKILL from any thread, without waiting.
  package func killNow() { _ = state.withLock { $0.process?.signal(SIGKILL) } }

  /// Sends SIGSTOP: connections stay open, and nothing is answered.
  ///
  /// Redis is stopped between two iterations of its event loop. Within an iteration it may have
  /// acknowledged a write without having sent it to its replicas, so a failover would lose that
  /// write, with or without Holdfast.
  package func freeze() {
    state.withLock { state in
      guard let process = state.process else { return }
      state.isFrozen = isSentinel ? process.signal(SIGSTOP) : process.stopWhileIdle()
    }
  }

  /// Sends SIGCONT. The process resumes and reads the input that arrived while it was frozen.
  package func thaw() {
    state.withLock { state in
      state.process?.signal(SIGCONT)
      state.isFrozen = false
    }
  }

  /// Kills the process if it is running, starts it, and waits until it has loaded its data.
  ///
  /// Redis returns in its last role, according to its rewritten configuration file. Only persisted
  /// data survives (``TopologyOptions/appendOnly``, or `SAVE`).
  /// - Parameters:
  ///   - empty: Whether to delete the data first, as if the disk had been lost.
  ///   - isLoaded: Pass false to return while Redis may still answer `LOADING`.
  package func restart(empty: Bool = false, isLoaded: Bool = true) async throws {
    await kill()
    if empty {
      _ = try ChildProcess.run("/bin/rm", ["rm", "-rf", "--", folder])
      guard mkdir(folder, 0o700) == 0 else { throw LabError.last("mkdir \(folder)") }
    }
    try await start(isLoaded: isLoaded)
  }

  /// Runs one command on a new, authenticated connection.
  /// - Throws: `LabError`. An error reply is returned, not thrown.
  @discardableResult
  package func query(
    _ arguments: [String], timeoutMilliseconds: Int = 5000
  ) async throws -> RESPValue {
    try await LabThread.run {
      try self.queryBlocking(arguments, timeoutMilliseconds: timeoutMilliseconds)
    }
  }

  /// Like ``query(_:timeoutMilliseconds:)``, but throws an error reply.
  @discardableResult
  func require(_ arguments: [String]) async throws -> RESPValue {
    let reply = try await query(arguments, timeoutMilliseconds: 30_000)
    guard case .error(let text) = reply else { return reply }
    throw LabError.failed("\(self): \(arguments.prefix(2).joined(separator: " ")): \(text)")
  }

  /// The blocking form of ``query(_:timeoutMilliseconds:)``.
  package func queryBlocking(
    _ arguments: [String], timeoutMilliseconds: Int = 5000
  ) throws -> RESPValue {
    // Bypass the relay, so that injected network faults do not affect the lab's own checks.
    let client = try connectBlocking(timeoutMilliseconds: timeoutMilliseconds)
    return try client.command(arguments, timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Opens an authenticated connection that bypasses the relay.
  package func connectBlocking(timeoutMilliseconds: Int = 2000) throws -> BlockingClient {
    let client = try BlockingClient(
      .tcp("127.0.0.1", serverPort), timeoutMilliseconds: timeoutMilliseconds)
    if let password {
      let reply = try client.command(["AUTH", password], timeoutMilliseconds: timeoutMilliseconds)
      if case .error(let text) = reply { throw LabError.failed("\(name): AUTH: \(text)") }
    }
    return client
  }

  /// The fields of one section of `INFO`.
  package func info(_ section: String) async throws -> [String: String] {
    guard let text = try await query(["INFO", section]).text else {
      throw LabError.failed("\(name): INFO \(section) gave no text")
    }
    var fields: [String: String] = [:]
    for line in text.split(separator: "\r\n") {
      let parts = line.split(separator: ":", maxSplits: 1)
      if parts.count == 2 { fields[String(parts[0])] = String(parts[1]) }
    }
    return fields
  }

  /// Sends `CLIENT PAUSE`, which delays all client commands, or only writes.
  package func pauseClients(milliseconds: Int, writesOnly: Bool = false) async throws {
    let mode = writesOnly ? "WRITE" : "ALL"
    let reply = try await query(["CLIENT", "PAUSE", "\(milliseconds)", mode])
    guard reply == .simple("OK") else { throw LabError.failed("\(name): CLIENT PAUSE: \(reply)") }
  }

  /// Restarts the process with its original configuration, discarding all learned state. A sentinel
  /// starts with epoch 0, a new id, the initial master and no peers.
  package func restartWithOriginalConfiguration() async throws {
    await kill()
    let learned = ["sentinel myid ", "sentinel known-"]
    let lines = configuration.split(separator: "\n").filter { line in
      !learned.contains { line.hasPrefix($0) }
    }
    try writeFile(configurationFile, lines.joined(separator: "\n") + "\n")
    try await start()
  }

  /// Shuts the process down gracefully and restarts it with another version's executable.
  package func upgrade(to next: RedisServer) async throws {
    await terminate()
    server.withLock { $0 = next }
    try await start()
  }

  func start(isLoaded: Bool = true) async throws {
    let server = server.withLock { $0 }
    let arguments = [server.name, configurationFile] + (isSentinel ? ["--sentinel"] : [])
    let process = try ChildProcess.start(
      server.executable, arguments: arguments, logFile: logFile)
    state.withLock { $0 = State(process: process) }
    try await eventually("answer of \(self)") {
      guard process.isRunning else { return true }
      do {
        // Make sure that the reply is not from another process that took the port.
        guard try await self.info("server")["process_id"] == "\(process.pid)" else { return false }
        // Redis answers `INFO` while loading, but no data commands. A sentinel lacks this field.
        guard isLoaded else { return true }
        return try await self.info("persistence")["loading"] != "1"
      } catch LabError.timeout {
        // A daemon can hold a restarted master before its first reply, and until a failover.
        return (readFile(self.logFile) ?? "").split(separator: "\n").contains {
          $0.hasPrefix("\(process.pid):") && $0.contains("Ready to accept connections")
        }
      }
    }
    guard process.isRunning else {
      let tail = (readFile(logFile) ?? "").split(separator: "\n").suffix(5).joined(separator: "\n")
      throw LabError.failed("\(self) exited immediately; last log lines:\n\(tail)")
    }
  }

  func stop() async {
    await kill()
    LabLogs.keep(name, logFile)
    relay?.stop()
    Ports.release(serverPort)
    if let tlsPort { Ports.release(tlsPort) }
  }

  private func end(_ signal: Int32) async {
    let process = state.withLock { state in
      state.isFrozen = false
      return state.process
    }
    guard let process else { return }
    process.signal(signal)
    process.signal(SIGCONT)
    // The task is detached so that cancellation cannot leave the process running.
    await Task.detached {
      if (try? await process.wait(timeoutMilliseconds: 30_000)) == nil { await process.kill() }
    }.value
  }
}
