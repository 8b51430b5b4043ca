// SPDX-License-Identifier: Apache-2.0

import Glibc
import NIOCore
import NIOPosix

/// Tells when an event loop has read what had come for its connections by a certain moment.
///
/// A task alone does not: a loop that is running tasks runs new ones before it looks at its sockets
/// again. A byte on a socket is seen together with all bytes that came before it, or later.
final class ReadBarrier: Sendable {
  private let loop: any EventLoop
  private let onPassed: @Sendable () -> Void
  /// Where the bytes are written; nil: the process had no descriptors left.
  private let descriptor: CInt?

  /// - Parameter onPassed: Called on the loop, at least once after each ``raise()``.
  init(on loop: any EventLoop, onPassed: @escaping @Sendable () -> Void) {
    self.loop = loop
    self.onPassed = onPassed
    var ends: [CInt] = [-1, -1]
    let type = SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue
    descriptor = socketpair(AF_UNIX, CInt(type), 0, &ends) == 0 ? ends[1] : nil
    guard descriptor != nil else { return }
    _ = NIOPipeBootstrap(group: loop)
      .channelInitializer { $0.pipeline.addHandler(Reader(onPassed: onPassed)) }
      .takingOwnershipOfDescriptor(input: ends[0])
  }

  /// The other end closes when it sees that.
  deinit { if let descriptor { close(descriptor) } }

  /// Callable from any thread; never blocks.
  func raise() {
    guard let descriptor else { return loop.execute(onPassed) }
    // A socket that is full has bytes that the loop has yet to see.
    _ = send(descriptor, "!", 1, CInt(MSG_NOSIGNAL))
  }

  private final class Reader: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    private let onPassed: @Sendable () -> Void

    init(onPassed: @escaping @Sendable () -> Void) { self.onPassed = onPassed }

    /// A task runs behind the other sockets that are ready in the same turn.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      context.eventLoop.execute(onPassed)
    }
  }
}
