// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// Cleans up the lab's processes and directories, even if the lab itself is killed.
///
/// A small shell script reads process ids and directories from a pipe whose only write end is in
/// this process. When the pipe closes for any reason, the script kills and removes those that are
/// still registered. A parent-death signal would not work, because the kernel ties it to the thread
/// that forked, not to the process.
final class Reaper: Sendable {
  /// This process's reaper; nil if it could not be started.
  static let shared = try? Reaper()

  private static let script = """
    trap '' INT TERM HUP
    pids=' ' ; folders=
    while read -r kind value; do
      case $kind in
        watch) pids="$pids$value " ;;
        forget) pids="${pids%% $value *} ${pids#* $value }" ;;
        folder) folders="$folders $value" ;;
      esac
    done
    for pid in $pids; do kill -KILL "$pid" 2>/dev/null; done
    for folder in $folders; do
      for try in 1 2 3 4 5; do rm -rf -- "$folder" && break; sleep 0.1; done
    done
    """

  private let pipe: Int32
  private let writing = Mutex(())

  private init() throws {
    var ends: [Int32] = [-1, -1]
    guard Glibc.pipe(&ends) == 0 else { throw LabError.last("pipe") }
    defer { close(ends[0]) }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    pipe = ends[1]
    // If the reaper has died, a write to it must fail instead of killing this process.
    signal(SIGPIPE, SIG_IGN)
    _ = try ChildProcess.start(
      "/bin/sh", arguments: ["sh", "-c", Self.script, "redis-lab-reaper"], input: ends[0],
      watched: false)
  }

  /// Registers a process to kill when the lab exits.
  func watch(_ pid: pid_t) { tell("watch \(pid)") }

  /// Unregisters a process that has been reaped, because its id may now be reused.
  func forget(_ pid: pid_t) { tell("forget \(pid)") }

  /// Registers a directory to remove when the lab exits. The path must not contain spaces.
  func remove(folder: String) { tell("folder \(folder)") }

  private func tell(_ line: String) {
    // A write smaller than `PIPE_BUF` is atomic. The lock keeps `watch` and `forget` in order.
    writing.withLock { _ in
      let bytes = Array("\(line)\n".utf8)
      _ = write(pipe, bytes, bytes.count)
    }
  }
}
