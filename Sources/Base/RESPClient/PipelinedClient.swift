// SPDX-License-Identifier: Apache-2.0
import NIOCore
import RESP
import Synchronization

/// The reason that a request got no reply.
package enum RequestFailure: Error, Sendable {
  /// The request timed out. The connection is closed, so that a late reply cannot be mistaken for
  /// the next request's.
  case timedOut
  /// The request was not sent, because this many requests are already waiting on the connection.
  case tooMany(Int)
  /// The server sent invalid RESP. The connection is closed.
  case malformed(String)
  /// The connection is closed.
  ///
  /// - Parameters:
  ///   - cause: The connection's error, or nil if the peer closed it.
  ///   - last: For a request of several commands, the last reply received before the close.
  ///   - wasSent: Whether the request was sent. If not, it cannot have been executed.
  case closed(cause: (any Error)?, last: RESPValue?, wasSent: Bool)
}

/// A connection that sends each request immediately and matches replies to requests in order.
package struct PipelinedClient: Sendable {
  private let channel: any Channel
  private let cause: ConnectionCause

  /// Creates a client for a channel that `setup` has prepared.
  package init(_ channel: any Channel, _ setup: PipelineSetup) {
    self.channel = channel
    cause = setup.cause
  }

  /// False once the connection is closed.
  package var isOpen: Bool { channel.isActive }

  /// Sends commands in one write and waits for their replies. Error replies are returned as values.
  ///
  /// - Parameter timeoutMilliseconds: The timeout for all replies together; nil for none.
  /// - Throws: ``RequestFailure``.
  package func ask(
    _ request: [UInt8], replies count: Int = 1, timeoutMilliseconds: Int64? = nil
  ) async throws -> [RESPValue] {
    try await submit(request, replies: count, timeoutMilliseconds: timeoutMilliseconds).get()
  }

  /// Like ``ask(_:replies:timeoutMilliseconds:)``, but throws `CancellationError` as soon as the
  /// task is cancelled. A request that was already sent may still be executed; its reply is
  /// dropped.
  package func askCancellably(
    _ request: [UInt8], timeoutMilliseconds: Int64? = nil
  ) async throws -> RESPValue {
    try Task.checkCancellation()
    let answer = channel.eventLoop.makePromise(of: [RESPValue].self)
    submit(request, replies: 1, timeoutMilliseconds: timeoutMilliseconds).cascade(to: answer)
    // If the reply and the cancellation race, the promise keeps whichever comes first.
    return try await withTaskCancellationHandler {
      try await answer.futureResult.get()[0]
    } onCancel: {
      answer.fail(CancellationError())
    }
  }

  func submit(
    _ request: [UInt8], replies count: Int, timeoutMilliseconds: Int64?
  ) -> EventLoopFuture<[RESPValue]> {
    let promise = channel.eventLoop.makePromise(of: [RESPValue].self)
    guard channel.isActive else {
      promise.fail(RequestFailure.closed(cause: cause.first, last: nil, wasSent: false))
      return promise.futureResult
    }
    let waiter = PipelineRequest.Waiter(
      repliesDue: count, promise: promise, timeoutMilliseconds: timeoutMilliseconds)
    // The write succeeds once the handler has queued the request, so a failed one was never sent.
    channel.writeAndFlush(PipelineRequest(bytes: request, waiter: waiter)).whenFailure {
      [cause] _ in
      promise.fail(RequestFailure.closed(cause: cause.first, last: nil, wasSent: false))
    }
    return promise.futureResult
  }

  /// Sends without waiting for a reply. A reply that arrives while no request is waiting is treated
  /// as a push.
  package func send(_ request: [UInt8]) {
    channel.writeAndFlush(PipelineRequest(bytes: request, waiter: nil), promise: nil)
  }

  /// Closes the connection. Does nothing if it is already closed.
  package func close() { channel.close(promise: nil) }
}

/// Prepares channels for a ``PipelinedClient``. Connecting may create one channel per attempt, of
/// which only one is used.
package struct PipelineSetup: Sendable {
  let limits: ScanLimits
  let waitingMax: Int
  let onPush: @Sendable (RESPValue) -> Bool
  let onClose: @Sendable () -> Void
  let cause = ConnectionCause()

  /// - Parameters:
  ///   - limits: The size limits for replies.
  ///   - waitingMax: The maximum number of requests that can wait for replies at a time.
  ///   - onPush: Receives each push or unsolicited reply. It returns false if it has no room for
  ///     the value, which closes the connection.
  ///   - onClose: Called once the connection is closed, after the last push.
  package init(
    limits: ScanLimits, waitingMax: Int,
    onPush: @escaping @Sendable (RESPValue) -> Bool = { _ in true },
    onClose: @escaping @Sendable () -> Void = {}
  ) {
    self.limits = limits
    self.waitingMax = waitingMax
    self.onPush = onPush
    self.onClose = onClose
  }

  /// Adds the client's handler. Call this last in the channel's initializer.
  package func prepare(_ channel: any Channel) throws {
    try channel.pipeline.syncOperations.addHandler(PipelineHandler(self))
  }
}

/// Remembers a connection's first error. A handshake can fail before the first request, which would
/// otherwise report only a closed connection.
final class ConnectionCause: Sendable {
  private let noted = Mutex<(any Error)?>(nil)

  var first: (any Error)? { noted.withLock { $0 } }

  func note(_ error: any Error) { noted.withLock { if $0 == nil { $0 = error } } }
}

/// Encoded commands, passed from the client to its channel handler.
struct PipelineRequest: Sendable {
  struct Waiter: Sendable {
    let repliesDue: Int
    let promise: EventLoopPromise<[RESPValue]>
    let timeoutMilliseconds: Int64?
  }

  let bytes: [UInt8]
  /// Nil if no reply is expected.
  let waiter: Waiter?
}

/// The last handler in the channel pipeline. It matches each reply to its request.
final class PipelineHandler: ChannelDuplexHandler {
  typealias InboundIn = ByteBuffer
  typealias OutboundIn = PipelineRequest
  typealias OutboundOut = ByteBuffer

  private struct Waiter {
    var repliesDue: Int
    var replies: [RESPValue] = []
    let promise: EventLoopPromise<[RESPValue]>
    let timer: Scheduled<Void>?
  }

  private let setup: PipelineSetup
  private var reader: ReplyReader
  private var waiters = CircularBuffer<Waiter>()
  /// Whether the connection is closed or closing, so that no more replies will arrive.
  private var isEnded = false

  init(_ setup: PipelineSetup) {
    self.setup = setup
    reader = ReplyReader(limits: setup.limits)
  }

  func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
    let request = unwrapOutboundIn(data)
    // From here on, the waiter's promise reports both success and failure.
    promise?.succeed()
    if let waiter = request.waiter {
      // The connection may have closed since the request was submitted.
      guard !isEnded else {
        return waiter.promise.fail(
          RequestFailure.closed(cause: setup.cause.first, last: nil, wasSent: false))
      }
      guard waiters.count < setup.waitingMax else {
        return waiter.promise.fail(RequestFailure.tooMany(setup.waitingMax))
      }
      let timer = waiter.timeoutMilliseconds.map { time in
        context.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(time)) { [self] in
          end(context) { _ in .timedOut }
        }
      }
      waiters.append(
        Waiter(repliesDue: waiter.repliesDue, promise: waiter.promise, timer: timer))
    }
    context.write(wrapOutboundOut(ByteBuffer(bytes: request.bytes)), promise: nil)
  }

  func channelRead(context: ChannelHandlerContext, data: NIOAny) {
    reader.append(unwrapInboundIn(data).readableBytesView)
    do {
      while let value = try reader.next() { deliver(value, context) }
    } catch {
      end(context) { _ in .malformed("\(error)") }
    }
  }

  private func deliver(_ value: RESPValue, _ context: ChannelHandlerContext) {
    let isPush = if case .push = value { true } else { false }
    guard !isPush, !waiters.isEmpty else {
      if !setup.onPush(value) { context.close(promise: nil) }
      return
    }
    // Mutating through the subscript would copy all earlier replies of a long pipeline.
    waiters.modify(waiters.startIndex) { (waiter: inout Waiter) in
      waiter.replies.append(value)
      waiter.repliesDue -= 1
    }
    guard waiters[waiters.startIndex].repliesDue == 0 else { return }
    let waiter = waiters.removeFirst()
    waiter.timer?.cancel()
    waiter.promise.succeed(waiter.replies)
  }

  func channelInactive(context: ChannelHandlerContext) {
    let cause = setup.cause.first
    end(context) { .closed(cause: cause, last: $0, wasSent: true) }
    setup.onClose()
    context.fireChannelInactive()
  }

  func errorCaught(context: ChannelHandlerContext, error: any Error) {
    setup.cause.note(error)
    end(context) { .closed(cause: error, last: $0, wasSent: true) }
  }

  /// Closes the connection, then fails all waiting requests. In this order, a retry cannot pick up
  /// the same connection.
  private func end(
    _ context: ChannelHandlerContext, _ failure: (_ last: RESPValue?) -> RequestFailure
  ) {
    isEnded = true
    let failed = waiters
    waiters.removeAll()
    context.close(promise: nil)
    for waiter in failed {
      waiter.timer?.cancel()
      waiter.promise.fail(failure(waiter.replies.last))
    }
  }
}
