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
  private static let range = 12_000..<31_000
  private static let blockSize = 1_900
  private static let state = Mutex(State())

  private struct State {
    var block: Range<Int>?
    var offset = 0
    var taken: Set<Int> = []
  }

  /// Returns the next free port of this process's block.
  static func take() throws -> Int {
    try state.withLock { state in
      let block = try state.block ?? reserveBlock()
      state.block = block
      for _ in block {
        let port = block.lowerBound + state.offset
        state.offset = (state.offset + 1) % block.count
        // The probe never listens: a child that is being spawned holds a copy of it for a moment,
        // and a listening copy would keep the port from its owner.
        guard !state.taken.contains(port), let probe = try? Sockets.bind(port: port) else {
          continue
        }
        close(probe)
        state.taken.insert(port)
        return port
      }
      throw LabError.failed("no free port on 127.0.0.1 in \(block)")
    }
  }

  static func release(_ port: Int) {
    state.withLock { _ = $0.taken.remove(port) }
  }

  /// Reserves a block by listening on its first port until the process exits.
  private static func reserveBlock() throws -> Range<Int> {
    for first in stride(from: range.lowerBound, to: range.upperBound, by: blockSize).shuffled()
    where (try? Sockets.listen(port: first)) != nil {
      return first + 1..<first + blockSize
    }
    throw LabError.failed(
      "all port blocks in \(range) are reserved: run at most \(range.count / blockSize) test "
        + "processes at a time")
  }
}
