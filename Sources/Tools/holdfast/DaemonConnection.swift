// SPDX-License-Identifier: Apache-2.0
import Platform
import Glibc
import RESP
import RESPBlockingClient

/// A blocking connection to the daemon, in RESP3.
final class DaemonConnection {
  private static let limits = ScanLimits(bulkBytesMax: 256 << 20)
  private static let progressMilliseconds = 200

  private let path: String
  private let timeoutMilliseconds: Int
  private let connection: BlockingConnection
  private let progress: Progress?
  private var pushes: [[RESPValue]] = []

  /// Connects and authenticates. `progress` is refreshed while a command waits for its reply.
  init(
    path: String, password: String?, timeoutSeconds: Int, progress: Progress? = nil
  ) throws(Failure) {
    self.progress = progress
    self.path = path
    timeoutMilliseconds = timeoutSeconds * 1000
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    let room = MemoryLayout.size(ofValue: address.sun_path) - 1
    guard !path.isEmpty, path.utf8.count <= room else {
      throw .unreachable("The socket path '\(path)' must be 1 to \(room) bytes long.")
    }
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    let descriptor = Glibc.socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    // Connecting blocks while the backlog of a starting daemon is full.
    var time = timeval(tv_sec: timeoutSeconds, tv_usec: 0)
    setsockopt(
      descriptor, SOL_SOCKET, SO_SNDTIMEO, &time, socklen_t(MemoryLayout<timeval>.size))
    let code = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        Glibc.connect(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    let reason = errno
    connection = BlockingConnection(descriptor: descriptor, limits: Self.limits)
    guard code == 0 else { throw .unreachable(Self.advice(path, reason)) }
    let credentials = password.map { ["AUTH", "default", $0] } ?? []
    let hello = try command(["HELLO", "3"] + credentials + ["SETNAME", "holdfast-cli"])
    // Administrative commands work without the password.
    if case .error(let text) = hello, password != nil || !text.hasPrefix("NOAUTH") {
      let reason = password == nil ? text : Redaction.daemonLoginError(text)
      let hint = text.hasPrefix("WRONGPASS") ? " Use the password in listen.passwordFile." : ""
      throw .unreachable(reason + hint)
    }
  }

  private static func advice(_ path: String, _ code: Int32) -> String {
    switch code {
    case ENOENT:
      "The socket \(path) does not exist. Start the daemon (under systemd: 'systemctl start "
        + "holdfastd.socket'), or name another socket with --socket."
    case EACCES:
      "Permission denied for the socket \(path). Use sudo, or join the socket's group "
        + "(usually holdfast-clients)."
    case ECONNREFUSED:
      "No daemon is listening on \(path). "
        + "Check 'systemctl status holdfastd.socket holdfastd.service'."
    default: "Cannot connect to \(path): \(String(cString: strerror(code)))."
    }
  }

  /// Sends a command and returns its reply, which may be an error. Earlier pushes are queued.
  func command(_ words: [String]) throws(Failure) -> RESPValue {
    var request: [UInt8] = []
    request.writeCommand(words)
    do throws(BlockingConnection.Failure) {
      try connection.send(request, timeoutMilliseconds: timeoutMilliseconds)
      while true {
        let value = try receive()
        guard case .push(let elements) = value else { return value }
        pushes.append(elements)
      }
    } catch {
      throw failure(error)
    }
  }

  private func receive() throws(BlockingConnection.Failure) -> RESPValue {
    guard let progress else {
      return try connection.receive(timeoutMilliseconds: timeoutMilliseconds)
    }
    let deadline = HostClock.uptimeMilliseconds + Int64(timeoutMilliseconds)
    while true {
      progress.refresh()
      do {
        return try connection.receive(timeoutMilliseconds: Self.progressMilliseconds)
      } catch {
        guard case .timedOut = error, HostClock.uptimeMilliseconds < deadline else { throw error }
      }
    }
  }

  /// Waits for the next push. Returns nil after the timeout.
  func nextPush() throws(Failure) -> [RESPValue]? {
    if !pushes.isEmpty { return pushes.removeFirst() }
    do throws(BlockingConnection.Failure) {
      while true {
        let value = try connection.receive(timeoutMilliseconds: timeoutMilliseconds)
        if case .push(let elements) = value { return elements }
      }
    } catch {
      if case .timedOut = error { return nil }
      throw failure(error)
    }
  }

  private func failure(_ failure: BlockingConnection.Failure) -> Failure {
    switch failure {
    case .timedOut:
      // systemd accepts connections even if the daemon cannot start, as on a new installation.
      .unreachable(
        "The daemon at \(path) did not reply within \(timeoutMilliseconds / 1000) s. It may be "
          + "failing to start: check 'holdfast config check' and 'journalctl -u holdfastd'.")
    case .closed: .unreachable("The daemon at \(path) closed the connection.")
    case .malformed(let error):
      .unreachable("The server at \(path) does not speak the Redis protocol: \(error).")
    }
  }
}

extension DaemonConnection {
  /// Sends a command and returns its reply. Throws if the reply is an error.
  func ask(_ words: [String]) throws(Failure) -> RESPValue {
    let reply = try command(words)
    guard case .error(let text) = reply else { return reply }
    if text.hasPrefix("NOAUTH") {
      throw Failure("\(text) Pass the socket's password with --password-file.")
    }
    // This error is not quoted: Redis repeats the arguments, which may include a session id.
    if text.hasPrefix("ERR unknown command") || text.hasPrefix("ERR this daemon does not know") {
      throw Failure(
        "\(words.first ?? "") is not available at \(path). If that socket belongs to holdfastd, "
          + "the daemon is older than this command: upgrade and restart it.")
    }
    throw Failure(text)
  }
}
