// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Testing

@testable import RESPBlockingClient

struct BlockingTests {
  /// A connection, and its other end.
  private static func pair() throws -> (BlockingConnection, CInt) {
    var ends: [CInt] = [0, 0]
    try #require(socketpair(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0, &ends) == 0)
    return (BlockingConnection(descriptor: ends[0]), ends[1])
  }

  private static func write(_ text: String, to end: CInt) {
    _ = send(end, text, text.utf8.count, CInt(MSG_NOSIGNAL))
  }

  @Test func repliesAndBytesComeInOrder() throws {
    let (connection, other) = try Self.pair()
    defer { close(other) }
    Self.write("+a\r\n:1\r\n+rest", to: other)
    #expect(try connection.receive(timeoutMilliseconds: 60_000) == .simple("a"))
    #expect(try connection.receive(timeoutMilliseconds: 60_000) == .integer(1))
    #expect(try connection.read(atMost: 3, timeoutMilliseconds: 60_000) == Array("+re".utf8))
    #expect(try connection.read(atMost: 9, timeoutMilliseconds: 60_000) == Array("st".utf8))
  }

  @Test func distinguishesTimeoutFromClose() throws {
    let (connection, other) = try Self.pair()
    #expect {
      try connection.receive(timeoutMilliseconds: 1)
    } throws: {
      if case .timedOut? = $0 as? BlockingConnection.Failure { true } else { false }
    }
    close(other)
    #expect {
      try connection.receive(timeoutMilliseconds: 60_000)
    } throws: {
      if case .closed(0)? = $0 as? BlockingConnection.Failure { true } else { false }
    }
    #expect(try connection.read(atMost: 1, timeoutMilliseconds: 60_000) == [])
  }
}
