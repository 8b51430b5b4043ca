// SPDX-License-Identifier: Apache-2.0
import NIOCore
import NIOEmbedded
import RESP
import Testing

@testable import RESPClient

/// Replies go to those who asked, whatever happens on the connection.
struct PipelineTests {
  private final class Rig {
    let channel = EmbeddedChannel()
    let client: PipelinedClient
    let pushed: NIOLoopBoundBox<[RESPValue]>

    init(waitingMax: Int = 8, hasRoom: Bool = true) throws {
      let pushed = NIOLoopBoundBox([RESPValue](), eventLoop: channel.eventLoop)
      self.pushed = pushed
      let setup = PipelineSetup(
        limits: ScanLimits(bulkBytesMax: 100), waitingMax: waitingMax,
        onPush: {
          pushed.value.append($0)
          return hasRoom
        })
      client = PipelinedClient(channel, setup)
      try setup.prepare(channel)
      try channel.connect(to: SocketAddress(unixDomainSocketPath: "/x")).wait()
    }

    /// Asks, and keeps what became of it.
    func ask(_ count: Int = 1, timeoutMilliseconds: Int64? = nil) -> Answer {
      let answer = Answer()
      client.submit([1], replies: count, timeoutMilliseconds: timeoutMilliseconds)
        .assumeIsolated().whenComplete { answer.result = $0 }
      return answer
    }

    func receive(_ text: String) throws {
      try channel.writeInbound(ByteBuffer(string: text))
    }
  }

  private final class Answer {
    var result: Result<[RESPValue], any Error>?

    var values: [RESPValue]? { try? result?.get() }

    var failure: RequestFailure? {
      if case .failure(let error) = result { error as? RequestFailure } else { nil }
    }
  }

  @Test func fragmentedRepliesAreDeliveredInOrder() throws {
    let rig = try Rig()
    let (first, second) = (rig.ask(), rig.ask(2))
    for byte in "+OK\r\n:1\r\n$3\r\na\r\n\r".unicodeScalars { try rig.receive(String(byte)) }
    #expect(first.values == [.simple("OK")] && second.values == nil)
    try rig.receive("\n")
    #expect(second.values == [.integer(1), .bulk(Array("a\r\n".utf8))])
  }

  @Test func pushDoesNotCompleteRequest() throws {
    let rig = try Rig()
    let answer = rig.ask()
    try rig.receive(">1\r\n+a\r\n")
    #expect(answer.result == nil && rig.pushed.value == [.push([.simple("a")])])
    try rig.receive("+b\r\n+late\r\n")
    #expect(answer.values == [.simple("b")] && rig.pushed.value.last == .simple("late"))
  }

  @Test func closesIfPushBufferIsFull() throws {
    let rig = try Rig(hasRoom: false)
    try rig.receive("+a\r\n")
    #expect(!rig.channel.isActive)
  }

  @Test func aLateReplyNeverAnswersTheNextRequest() throws {
    let rig = try Rig()
    let (first, second) = (rig.ask(timeoutMilliseconds: 10), rig.ask())
    rig.channel.embeddedEventLoop.advanceTime(by: .milliseconds(11))
    guard case .timedOut? = first.failure, case .timedOut? = second.failure else {
      Issue.record("\(String(describing: first.result)), \(String(describing: second.result))")
      return
    }
    #expect(!rig.channel.isActive)
    guard case .closed(_, _, wasSent: false)? = rig.ask().failure else {
      Issue.record("it was sent")
      return
    }
  }

  @Test func connectionIsClosedBeforeFailureCallbackRuns() throws {
    let rig = try Rig()
    var wasOpen: Bool?
    rig.client.submit([1], replies: 1, timeoutMilliseconds: 10)
      .assumeIsolated().whenFailure { _ in wasOpen = rig.client.isOpen }
    rig.channel.embeddedEventLoop.advanceTime(by: .milliseconds(11))
    #expect(wasOpen == false)
  }

  @Test func replyCancelsTimeout() throws {
    let rig = try Rig()
    let answer = rig.ask(timeoutMilliseconds: 10)
    try rig.receive("+a\r\n")
    rig.channel.embeddedEventLoop.advanceTime(by: .milliseconds(11))
    #expect(answer.values == [.simple("a")] && rig.channel.isActive)
  }

  @Test func rejectsRequestsAboveLimitWithoutSending() throws {
    let rig = try Rig(waitingMax: 1)
    let first = rig.ask()
    guard case .tooMany(1)? = rig.ask().failure else {
      Issue.record("it was sent")
      return
    }
    try rig.receive("+a\r\n")
    #expect(first.values == [.simple("a")])
  }

  @Test func malformedReplyClosesConnection() throws {
    let rig = try Rig()
    let answer = rig.ask()
    try rig.receive("HTTP/1.1 400\r\n")
    guard case .malformed? = answer.failure else {
      Issue.record("\(String(describing: answer.result))")
      return
    }
    #expect(!rig.channel.isActive)
  }

  /// A server at its limits says so and closes.
  /// Another thread saw the connection open a moment ago.
  @Test func requestDuringCloseFailsImmediately() throws {
    let rig = try Rig()
    rig.channel.pipeline.fireChannelInactive()
    let promise = rig.channel.eventLoop.makePromise(of: [RESPValue].self)
    let waiter = PipelineRequest.Waiter(
      repliesDue: 1, promise: promise, timeoutMilliseconds: 500)
    rig.channel.pipeline.writeAndFlush(
      PipelineRequest(bytes: [1], waiter: waiter), promise: nil)
    let answer = Answer()
    promise.futureResult.assumeIsolated().whenComplete { answer.result = $0 }
    guard case .closed(_, _, let wasSent)? = answer.failure else {
      Issue.record("\(String(describing: answer.result)) instead of a closed connection")
      return promise.fail(CancellationError())
    }
    #expect(!wasSent)
  }

  @Test func closeErrorIncludesLastReply() throws {
    let rig = try Rig()
    let answer = rig.ask(2)
    try rig.receive("-ERR max number of clients reached\r\n")
    rig.channel.close(promise: nil)
    guard case .closed(nil, .error(let text)?, wasSent: true)? = answer.failure else {
      Issue.record("\(String(describing: answer.result))")
      return
    }
    #expect(text.hasPrefix("ERR max number"))
  }
}
