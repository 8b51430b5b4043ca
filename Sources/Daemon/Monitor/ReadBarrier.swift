// SPDX-License-Identifier: Apache-2.0

import Glibc
import NIOCore
import NIOPosix

/// Signals when an event loop has read everything that had arrived on its sockets by a given
/// moment.
///
/// Scheduling a task is not enough, because a loop runs new tasks before it polls its sockets
/// again. A byte written to a socket is never seen before the bytes that arrived earlier.
final class ReadBarrier: Sendable {
  private let loop: any EventLoop
  private let onPassed: @Sendable () -> Void
  /// The write end; nil if the process had run out of file descriptors.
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

  /// The read end closes itself at end of file.
  deinit { if let descriptor { close(descriptor) } }

  /// Callable from any thread; never blocks.
  func raise() {
    guard let descriptor else { return loop.execute(onPassed) }
    // If the socket is full, the loop still has unread bytes that will trigger the callback.
    _ = send(descriptor, "!", 1, CInt(MSG_NOSIGNAL))
  }

  private final class Reader: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer
    private let onPassed: @Sendable () -> Void

    init(onPassed: @escaping @Sendable () -> Void) { self.onPassed = onPassed }

    /// The task runs after the other sockets that are ready in this event-loop iteration.
    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
      context.eventLoop.execute(onPassed)
    }
  }
}
