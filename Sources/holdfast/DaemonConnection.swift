// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RESPBlockingClient

/// A blocking connection to the daemon, in RESP3.
final class DaemonConnection {
  /// Why the daemon cannot be asked, and what to do.
  struct Failure: Error, CustomStringConvertible {
    let description: String
  }

  private static let limits = ScanLimits(bulkBytesMax: 256 << 20)

  private let path: String
  private let timeoutMilliseconds: Int
  private let connection: BlockingConnection
  private var pushes: [[RESPValue]] = []

  /// Connects. `password` is needed where the daemon asks its clients for one
  /// (`listen.passwordFile`).
  init(path: String, password: String?, timeoutSeconds: Int) throws(Failure) {
    self.path = path
    timeoutMilliseconds = timeoutSeconds * 1000
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    let room = MemoryLayout.size(ofValue: address.sun_path) - 1
    guard !path.isEmpty, path.utf8.count <= room else {
      throw Failure(description: "\(path): a socket's path has 1 to \(room) bytes")
    }
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    let descriptor = Glibc.socket(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
    // Where the daemon is just being started, connecting takes a moment.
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
    guard code == 0 else { throw Failure(description: Self.advice(path, reason)) }
    let credentials = password.map { ["AUTH", "default", $0] } ?? []
    let hello = try command(["HELLO", "3"] + credentials + ["SETNAME", "holdfast-cli"])
    // Operators are answered without the password too.
    if case .error(let text) = hello, password != nil || !text.hasPrefix("NOAUTH") {
      let reason = password == nil ? text : Redaction.daemonLoginError(text)
      let hint = text.hasPrefix("WRONGPASS") ? " Use the password in listen.passwordFile." : ""
      throw Failure(description: reason + hint)
    }
  }

  private static func advice(_ path: String, _ code: Int32) -> String {
    let reason = String(cString: strerror(code))
    switch code {
    case ENOENT:
      return "\(path): no such socket: is holdfastd.socket started (systemctl start "
        + "holdfastd.socket), or is it elsewhere (--socket)?"
    case EACCES:
      return "\(path): permission denied: members of the socket's group may connect "
        + "(usually holdfast-clients), root may"
    case ECONNREFUSED:
      return "\(path): nobody listens: systemctl status holdfastd.socket holdfastd.service"
    default: return "\(path): \(reason)"
    }
  }

  /// Sends a command and waits for its reply; pushes that come first are kept.
  func command(_ words: [String]) throws(Failure) -> RESPValue {
    var request: [UInt8] = []
    request.writeCommand(words)
    do throws(BlockingConnection.Failure) {
      try connection.send(request, timeoutMilliseconds: timeoutMilliseconds)
      while true {
        let value = try connection.receive(timeoutMilliseconds: timeoutMilliseconds)
        guard case .push(let elements) = value else { return value }
        pushes.append(elements)
      }
    } catch {
      throw failure(error)
    }
  }

  /// Waits for the next push; nil when none comes in time.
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
      // A new installation has no settings yet, so that the daemon cannot start.
      Failure(
        description: "\(path): no answer in time: does the daemon start? "
          + "See holdfast config check, and journalctl -u holdfastd")
    case .closed: Failure(description: "\(path): the daemon closed the connection")
    case .malformed(let error):
      Failure(description: "\(path): that is no Redis protocol: \(error)")
    }
  }
}
