// SPDX-License-Identifier: Apache-2.0
import Glibc
import Synchronization

/// Free ports on the loopback interface.
///
/// The ports lie below the kernel's ephemeral range. Inside that range, a client that dials a dead
/// node's port can connect to itself, or hold the port when the node returns.
///
/// A killed node's port looks free, but its sentinels keep dialing it and would join whichever
/// topology they found there. So each process reserves its own block of ports, and reuses a port
/// only after it has gone through the whole block.
enum Ports {
  /// The distance from a cluster node's port to its bus port. Redis 6.2 cannot change it.
  static let busOffset = 10_000

  private static let general = Mutex(Pool(range: 12_000..<31_000, blockSize: 1_900))
  /// Chosen so that the bus ports also lie below the general pool. Reserving a block therefore
  /// reserves its bus ports.
  private static let cluster = Mutex(Pool(range: 1_100..<2_000, blockSize: 90))

  /// Returns the next free port of this process's block.
  static func take() throws -> Int {
    try general.withLock { try $0.take(where: isFree) }
  }

  /// Returns a port for a cluster node. The port ``busOffset`` above it is free too.
  static func takeWithBus() throws -> Int {
    try cluster.withLock { try $0.take { isFree($0) && isFree($0 + busOffset) } }
  }

  static func release(_ port: Int) {
    general.withLock { $0.release(port) }
    cluster.withLock { $0.release(port) }
  }

  /// The probe never listens: a child that is being spawned holds a copy of it for a moment, and a
  /// listening copy would keep the port from its owner.
  private static func isFree(_ port: Int) -> Bool {
    guard let probe = try? Sockets.bind(port: port) else { return false }
    close(probe)
    return true
  }
}

private struct Pool {
  private let range: Range<Int>
  private let blockSize: Int
  private var block: Range<Int>?
  private var offset = 0
  private var taken: Set<Int> = []

  init(range: Range<Int>, blockSize: Int) {
    self.range = range
    self.blockSize = blockSize
  }

  mutating func take(where isFree: (Int) -> Bool) throws -> Int {
    let block = try self.block ?? reserveBlock()
    self.block = block
    for _ in block {
      let port = block.lowerBound + offset
      offset = (offset + 1) % block.count
      guard !taken.contains(port), isFree(port) else { continue }
      taken.insert(port)
      return port
    }
    throw LabError.failed("no free port on 127.0.0.1 in \(block)")
  }

  mutating func release(_ port: Int) { taken.remove(port) }

  /// Reserves a block by listening on its first port until the process exits.
  private func reserveBlock() throws -> Range<Int> {
    for first in stride(from: range.lowerBound, to: range.upperBound, by: blockSize).shuffled()
    where (try? Sockets.listen(port: first)) != nil {
      return first + 1..<first + blockSize
    }
    throw LabError.failed(
      "all port blocks in \(range) are reserved: run at most \(range.count / blockSize) test "
        + "processes at a time")
  }
}
