// SPDX-License-Identifier: Apache-2.0

import Glibc
import RESP
import Testing

@testable import Systemd

/// Two ends of a connection, open until the value is released.
private final class Pair {
  let ends: [CInt]

  init() {
    var ends: [CInt] = [0, 0]
    socketpair(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0, &ends)
    self.ends = ends
  }

  deinit { for end in ends { close(end) } }

  /// What the first end is called in the next process: another number, the same connection.
  func copy() -> CInt { dup(ends[0]) }
}

@Suite struct DescriptorStoreTests {
  @Test func eachConnectionGetsItsOwnState() throws {
    let pairs = (0..<3).map { _ in Pair() }
    let file = try #require(
      DescriptorStore.write(
        pairs.enumerated().map {
          StoredConnection(descriptor: $1.ends[0], state: .array([.count($0), .null]))
        }))
    let copies = pairs.reversed().map { $0.copy() }
    let read = DescriptorStore.read(file, copies)
    defer { for connection in read { close(connection.descriptor) } }
    #expect(read.map(\.descriptor) == copies)
    #expect(read.map(\.state) == [2, 1, 0].map { .array([.count($0), .null]) })
  }

  /// The client finds the end, and connects again.
  @Test func closesConnectionWithoutSavedState() throws {
    let (known, unknown) = (Pair(), Pair())
    let file = DescriptorStore.write([StoredConnection(descriptor: known.ends[0], state: .null)])
    let copy = unknown.copy()
    #expect(DescriptorStore.read(file, [copy]).isEmpty)
    #expect(fcntl(copy, F_GETFD) == -1)
    let other = unknown.copy()
    #expect(DescriptorStore.read(nil, [other]).isEmpty)
    #expect(fcntl(other, F_GETFD) == -1)
  }
}
