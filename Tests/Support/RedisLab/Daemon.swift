// SPDX-License-Identifier: Apache-2.0
import Doctor
import Glibc
import RESP
import Synchronization

/// A `holdfastd` process that the lab started.
package final class Daemon: Sendable {
  /// Its Unix-domain socket.
  package let socketPath: String
  /// The file that its stderr and stdout are appended to.
  package let logFile: String
  private let folder: TemporaryDirectory
  private let launch: @Sendable () throws -> ChildProcess
  private let running: Mutex<ChildProcess>
  private var process: ChildProcess { running.withLock { $0 } }

  private init(
    socketPath: String, logFile: String, folder: TemporaryDirectory,
    launch: @escaping @Sendable () throws -> ChildProcess
  ) throws {
    self.socketPath = socketPath
    self.logFile = logFile
    self.folder = folder
    self.launch = launch
    running = Mutex(try launch())
  }

  /// Starts the daemon for a topology and waits until it answers `PING`. If the topology has no
  /// sentinels, `arguments` or `configuration` must name the server.
  /// - Parameters:
  ///   - configuration: The text of a configuration file to pass with `--config`.
  ///   - arguments: Arguments to append to the generated ones. They override `setup`.
  ///   - executable: The path of `holdfastd`. Defaults to the result of ``find()``.
  package static func start(
    for topology: Topology, setup: DaemonSetup = .recommended, configuration: String? = nil,
    arguments: [String] = [],
    environment: [String: String] = [:], executable: String? = nil
  ) async throws -> Daemon {
    var target: [String] = []
    if !topology.sentinels.isEmpty {
      target = ["--sentinels", topology.sentinelList, "--master", topology.options.masterName]
      target += setup.arguments
    }
    return try await start(
      arguments: target + arguments, configuration: configuration, environment: environment,
      executable: executable)
  }

  /// Starts the daemon with all of a cluster's nodes as seeds, and waits until its socket answers.
  package static func start(
    for cluster: RedisCluster, setup: DaemonSetup = .recommended, arguments: [String] = [],
    environment: [String: String] = [:], executable: String? = nil
  ) async throws -> Daemon {
    try await start(
      arguments: ["--cluster", cluster.addressList] + setup.arguments + arguments,
      environment: environment,
      executable: executable)
  }

  /// Starts the daemon on a private socket. `arguments` follow the generated `--listen` option, and
  /// `--config` if there is a `configuration`.
  /// - Throws: `LabError.failed` with the tail of the log if the daemon exits, or
  ///   `LabError.timeout` if it does not answer `PING` in time.
  package static func start(
    arguments: [String], configuration: String? = nil, environment: [String: String] = [:],
    executable: String? = nil, readyTimeoutMilliseconds: Int = 60_000
  ) async throws -> Daemon {
    let program = try executable ?? find()
    let folder = try TemporaryDirectory("daemon")
    do {
      let socketPath = "\(folder.path)/holdfast.sock"
      let logFile = "\(folder.path)/holdfastd.log"
      var all = [program, "--listen", socketPath]
      if let configuration {
        try writeFile("\(folder.path)/holdfastd.yaml", configuration)
        all += ["--config", "\(folder.path)/holdfastd.yaml"]
      }
      let daemon = try Daemon(socketPath: socketPath, logFile: logFile, folder: folder) {
        [all] in
        try ChildProcess.start(
          program, arguments: all + arguments, environment: environment, logFile: logFile)
      }
      do {
        try await daemon.waitUntilReady(timeoutMilliseconds: readyTimeoutMilliseconds)
        return daemon
      } catch {
        await daemon.kill()
        LabLogs.keep("holdfastd", logFile)
        throw error
      }
    } catch {
      folder.remove()
      throw error
    }
  }

  /// Returns the executable named by `HOLDFAST_DAEMON`, or else the one from ``Program/find(_:)``.
  /// - Throws: `LabError.failed`, which says how to build it.
  package static func find() throws -> String {
    if let path = environmentValue("HOLDFAST_DAEMON") { return path }
    return try Program.find("holdfastd")
  }

  package var pid: pid_t { process.pid }
  package var isRunning: Bool { process.isRunning }
  /// The exit status, or nil while the daemon runs.
  package var exitStatus: ExitStatus? { process.exitStatus }
  /// The daemon's output so far, up to about 1 MiB.
  package var log: String { readFile(logFile) ?? "" }
  /// The address of its socket.
  package var endpoint: Endpoint { .unix(socketPath) }

  /// Opens a new connection to the daemon's socket.
  package func connect() async throws -> LabClient { try await .connect(endpoint) }

  /// Sends SIGKILL and waits for the daemon to exit.
  package func kill() async { await process.kill() }
  /// Sends SIGTERM without waiting; see ``wait(timeoutMilliseconds:)``.
  package func terminate() { process.signal(SIGTERM) }
  /// Sends SIGSTOP.
  package func freeze() { process.signal(SIGSTOP) }
  /// Sends SIGCONT.
  package func thaw() { process.signal(SIGCONT) }
  package func signal(_ signal: Int32) { process.signal(signal) }
  /// Waits for the daemon to exit.
  /// - Throws: `LabError.timeout`.
  package func wait(timeoutMilliseconds: Int = 60_000) async throws -> ExitStatus {
    try await process.wait(timeoutMilliseconds: timeoutMilliseconds)
  }

  /// Stops the daemon with SIGTERM or SIGKILL, starts it with the same arguments, and waits until
  /// it answers.
  /// - Throws: `LabError.failed` if the new process exits, or `LabError.timeout`.
  package func restart(isGraceful: Bool = true) async throws {
    if isGraceful {
      terminate()
      _ = try await wait()
    } else {
      await kill()
    }
    let next = try launch()
    running.withLock { $0 = next }
    try await waitUntilReady(timeoutMilliseconds: 60_000)
  }

  /// Kills the daemon if it is still running, and removes its directory. Safe to call twice.
  package func stop() async {
    await kill()
    LabLogs.keep("holdfastd", logFile)
    folder.remove()
  }

  /// The resident memory in KiB; nil after the daemon has exited.
  package var rssKiB: Int? { memoryKiB("VmRSS:") }
  /// The peak resident memory in KiB; nil after the daemon has exited.
  package var peakKiB: Int? { memoryKiB("VmHWM:") }

  private func memoryKiB(_ name: String) -> Int? {
    let line = readFile("/proc/\(pid)/status")?.split(separator: "\n")
      .first { $0.hasPrefix(name) }
    return line?.split(whereSeparator: { $0 == " " || $0 == "\t" }).dropFirst().first
      .flatMap { Int($0) }
  }

  /// The number of open file descriptors; nil after the daemon has exited.
  package var openDescriptors: Int? {
    guard let folder = opendir("/proc/\(pid)/fd") else { return nil }
    defer { closedir(folder) }
    var count = 0
    while readdir(folder) != nil { count += 1 }
    return count - 2  // . and ..
  }

  private func waitUntilReady(timeoutMilliseconds: Int) async throws {
    try await eventually("PING at holdfastd", within: timeoutMilliseconds) {
      guard self.isRunning else { return true }
      let client = try await self.connect()
      let reply = try await client.command(["PING"], timeoutMilliseconds: 1000)
      // A daemon that asks for a password is ready too.
      if case .error(let text) = reply { return text.hasPrefix("NOAUTH") }
      return reply == .simple("PONG")
    }
    if let status = exitStatus {
      let tail = log.split(separator: "\n").suffix(10).joined(separator: "\n")
      throw LabError.failed("holdfastd exited immediately (\(status)); last log lines:\n\(tail)")
    }
  }
}
