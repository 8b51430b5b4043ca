// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// How a process ended.
package enum ExitStatus: Equatable, Sendable {
  /// The process exited with this code.
  case exited(Int32)
  /// The process was ended by this signal.
  case signalled(Int32)
}

/// A child process in its own process group, so that Ctrl-C at a terminal does not reach it.
///
/// This uses `posix_spawn` rather than a scoped subprocess API, because the children outlive the
/// call that starts them, are stopped and continued, and are also waited for from plain threads.
package final class ChildProcess: Sendable {
  /// The process id. It cannot be reused until the child has been reaped.
  package let pid: pid_t
  private let status = Mutex<ExitStatus?>(nil)

  private init(pid: pid_t) { self.pid = pid }

  /// Starts `executable` and appends its output to `logFile`. `arguments` includes `argv[0]`.
  ///
  /// The child inherits only `input` (or /dev/null) and the log file.
  /// - Throws: `LabError.system` if it cannot be started.
  package static func start(
    _ executable: String, arguments: [String], environment: [String: String] = [:],
    logFile: String = "/dev/null", input: Int32? = nil, watched: Bool = true
  ) throws -> ChildProcess {
    var actions = posix_spawn_file_actions_t()
    posix_spawn_file_actions_init(&actions)
    defer { posix_spawn_file_actions_destroy(&actions) }
    if let input {
      posix_spawn_file_actions_adddup2(&actions, input, 0)
    } else {
      posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
    }
    posix_spawn_file_actions_addopen(&actions, 1, logFile, O_WRONLY | O_CREAT | O_APPEND, 0o600)
    posix_spawn_file_actions_adddup2(&actions, 1, 2)
    // Descriptors that this process opened are close-on-exec, but inherited ones may not be.
    for descriptor in Int32(3)..<256 { posix_spawn_file_actions_addclose(&actions, descriptor) }

    var attributes = posix_spawnattr_t()
    posix_spawnattr_init(&attributes)
    defer { posix_spawnattr_destroy(&attributes) }
    // Give the child default signal handling, even for signals that this process ignores or blocks.
    var none = sigset_t()
    var all = sigset_t()
    sigemptyset(&none)
    sigfillset(&all)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setsigdefault(&attributes, &all)
    posix_spawnattr_setpgroup(&attributes, 0)
    let flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF
    posix_spawnattr_setflags(&attributes, Int16(flags))

    var pid: pid_t = 0
    let result = withCStrings(arguments) { argv in
      withCStrings(merged(environment)) { envp in
        posix_spawn(&pid, executable, &actions, &attributes, argv, envp)
      }
    }
    guard result == 0 else {
      throw LabError.system(call: "start \(executable)", errno: result)
    }
    if watched { Reaper.shared?.watch(pid) }
    return ChildProcess(pid: pid)
  }

  /// Runs a short command to completion and returns its exit status.
  @discardableResult
  static func run(_ executable: String, _ arguments: [String]) throws -> ExitStatus {
    let child = try start(executable, arguments: arguments)
    while true {
      if let status = child.exitStatus { return status }
      usleep(1000)
    }
  }

  /// The exit status, or nil while the process runs. Reaps the child without blocking.
  package var exitStatus: ExitStatus? {
    status.withLock { status in
      if status != nil { return status }
      var raw: Int32 = 0
      guard waitpid(pid, &raw, WNOHANG) == pid else { return nil }
      Reaper.shared?.forget(pid)
      let signal = raw & 0x7f
      status = signal == 0 ? .exited((raw >> 8) & 0xff) : .signalled(signal)
      return status
    }
  }

  /// Whether the process is alive. A stopped process counts as alive.
  package var isRunning: Bool { exitStatus == nil }

  /// Sends a signal, never to a reused process id. Returns false if the process has exited.
  ///
  /// For SIGSTOP, this waits until all threads of the process have stopped.
  @discardableResult
  package func signal(_ signal: Int32) -> Bool {
    guard isRunning else { return false }
    return status.withLock { status in
      guard status == nil, Glibc.kill(pid, signal) == 0 else { return false }
      if signal == SIGSTOP {
        var news = siginfo_t()
        waitid(P_PID, id_t(pid), &news, WSTOPPED | WEXITED | WNOWAIT)
      }
      return true
    }
  }

  /// Waits for the process to exit.
  /// - Throws: `LabError.timeout` after `timeoutMilliseconds`.
  package func wait(timeoutMilliseconds: Int = 60_000) async throws -> ExitStatus {
    try await eventually("end of process \(pid)", within: timeoutMilliseconds, every: 2) {
      self.exitStatus
    }
  }

  /// Sends SIGKILL and waits for the process to exit. This also works on a stopped process.
  package func kill() async {
    signal(SIGKILL)
    _ = await Task.detached { try? await self.wait() }.value
  }
}

/// This process's environment as `NAME=value`, with `changes` applied and without the lab's own
/// variables.
private func merged(_ changes: [String: String]) -> [String] {
  var lines: [String] = []
  var entry = environ
  while let text = entry.pointee {
    let line = String(cString: text)
    let name = line.prefix { $0 != "=" }
    if changes[String(name)] == nil, !RedisServer.variables.contains(String(name)) {
      lines.append(line)
    }
    entry += 1
  }
  return lines + changes.map { "\($0.key)=\($0.value)" }
}

/// Calls `body` with a null-terminated array of C strings, valid only during the call.
private func withCStrings<R>(
  _ strings: [String], _ body: ([UnsafeMutablePointer<CChar>?]) -> R
) -> R {
  let copies = strings.map { strdup($0) }
  defer { for copy in copies { free(copy) } }
  return body(copies + [nil])
}
