// SPDX-License-Identifier: Apache-2.0
import Foundation
import RESP
import TestSupport
import Testing

@testable import holdfast

/// The messages for a daemon that predates a command.
struct OlderDaemonTests {
  private static let unknown = "-ERR unknown command 'X', with args beginning with: 'secret-id'"

  /// Runs `body` on a connection to a mock daemon that sends these replies after the handshake's.
  private func failure(
    replies: [String], _ body: (DaemonConnection) throws -> Void
  ) throws -> String {
    let path = try TestDirectory().path + "/s"
    let listener = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
    defer { close(listener) }
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    let bound = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        bind(listener, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    try #require(bound == 0 && listen(listener, 1) == 0)
    // A thread of its own, because the client blocks the caller's.
    Thread.detachNewThread {
      let peer = accept(listener, nil, nil)
      defer { close(peer) }
      writeAll((["+OK"] + replies).map { $0 + "\r\n" }.joined(), to: peer)
      var buffer = [UInt8](repeating: 0, count: 1024)
      while read(peer, &buffer, buffer.count) > 0 {}
    }
    let connection = try DaemonConnection(path: path, password: nil, timeoutSeconds: 120)
    let failure = try #require(throws: Failure.self) { try body(connection) }
    #expect(failure.status == 1)
    return failure.description
  }

  @Test(arguments: [unknown, "-ERR this daemon does not know that command"])
  func aMissingCommandIsNamedWithoutItsArguments(reply: String) throws {
    let text = try failure(replies: [reply]) { _ = try $0.ask(["SESSION.X", "secret-id"]) }
    #expect(text.hasPrefix("SESSION.X is not available") && text.contains("older than"))
    #expect(!text.contains("secret-id"))
  }
}
