// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport

/// Sends one sequence to a plain Redis and to the daemon, and compares their replies.
struct SequenceComparison {
  private let plain: ReplyStream
  private let holdfast: ReplyStream
  /// Other connections, which change keys and publish.
  private let others: (plain: ReplyStream, holdfast: ReplyStream)
  private var count = ReplyCount()
  /// The last requests, to help find the cause.
  private var history: [Request] = []
  private var tracking = TrackingPeriods()
  private var random: SeededGenerator
  private let allows: (Exchange) -> Bool
  /// Runs after the other connection has published. It returns once the message cannot reach a
  /// later subscriber.
  var awaitDelivery: () throws -> Void = {}

  /// - Parameter allows: Called for each exchange in order. Returning false ends the sequence.
  init(
    _ plain: Endpoint, _ holdfast: Endpoint, seed: UInt64, allows: @escaping (Exchange) -> Bool
  ) throws {
    self.allows = allows
    self.plain = try ReplyStream(plain)
    self.holdfast = try ReplyStream(holdfast)
    others = (try ReplyStream(plain), try ReplyStream(holdfast))
    random = SeededGenerator(seed: ~seed)
  }

  /// Returns the first exchange that is not allowed, or nil if there is none.
  mutating func firstDifference(in sequence: TestSequence) throws -> ReplyDifference? {
    for (index, round) in sequence.rounds.enumerated() {
      if let difference = try run(round, isLast: index == sequence.rounds.count - 1) {
        abandon()
        return difference.at("round \(index)")
      }
    }
    return nil
  }

  private mutating func run(_ round: Round, isLast: Bool) throws -> ReplyDifference? {
    // Its answer is the last thing that a connection says, whatever state it is in.
    let requests = round.requests + (isLast ? [Request("QUIT")] : [])
    let bytes = requests.flatMap(\.bytes)
    try writeToPlain(requests[...])
    try holdfast.write(bytes, cuts: cuts(of: bytes.count))
    for (index, request) in requests.enumerated() {
      if index > 0, request.mayAuthenticate { try writeToPlain(requests[index...]) }
      let isLastReply = isLast && index == requests.count - 1
      if let difference = try compare(request, isLast: isLastReply) {
        return difference.at("request \(index)").after(history)
      }
      history = history.suffix(15) + [request]
    }
    if isLast { return tracking.hasBegunAnew ? nil : compareInvalidations() }
    for other in round.others {
      if let difference = try compareOther(other) { return difference.at("other connection") }
    }
    return nil
  }

  /// Sends the requests up to the next login. Redis 8.8 omits the reply to a failed login if
  /// earlier replies are still unsent.
  private func writeToPlain(_ requests: ArraySlice<Request>) throws {
    let end = requests.dropFirst().firstIndex(where: \.mayAuthenticate) ?? requests.endIndex
    try plain.write(requests[..<end].flatMap(\.bytesForPlainRedis))
  }

  /// Lets both come to the end of what they were sent: nothing of it may run in the next sequence.
  private func abandon() {
    for stream in [plain, holdfast, others.plain, others.holdfast] {
      try? stream.write(Request("QUIT").bytes)
      _ = try? stream.rest(timeoutMilliseconds: 500)
    }
  }

  private mutating func cuts(of count: Int) -> [Int] {
    (0..<random.number(in: 0..<5)).map { _ in random.number(in: 0..<count) }
  }

  /// Takes as many frames from the daemon as the plain Redis gave.
  private mutating func compare(_ request: Request, isLast: Bool) throws -> ReplyDifference? {
    let expected = try count.take(for: request) { try plain.next() } + (isLast ? plain.rest() : [])
    var exchange = Exchange(
      request: request, plain: expected, holdfast: [], isSubscribed: count.isSubscribed)
    do {
      if isLast {
        exchange.holdfast = try holdfast.rest()
      } else {
        while exchange.holdfast.count < expected.count, let frame = try holdfast.next() {
          exchange.holdfast.append(frame)
          // An error is the only reply, even to a subscription with several names.
          if frame.first == UInt8(ascii: "-") { break }
        }
      }
    } catch {
      return ReplyDifference(exchange, "\(error)")
    }
    guard allows(exchange) else { return ReplyDifference(exchange) }
    guard !tracking.hasBegunAnew else { return nil }
    // Invalidations are compared where tracking begins again, or else at the end.
    tracking.note(exchange)
    return tracking.hasBegunAnew ? compareInvalidations() : nil
  }

  /// A request of the other connection, and the messages that it sends to subscribers.
  private func compareOther(_ request: Request) throws -> ReplyDifference? {
    for stream in [others.plain, others.holdfast] { try stream.write(request.bytes) }
    var exchange = Exchange(request: request, plain: [], holdfast: [])
    do {
      if let reply = try others.plain.next() { exchange.plain.append(reply) }
      if let reply = try others.holdfast.next() { exchange.holdfast.append(reply) }
      // Only a cluster has reasons to give this connection another reply.
      guard exchange.plain == exchange.holdfast || request.cluster != nil else {
        return ReplyDifference(exchange)
      }
      for _ in 0..<receiverCount(request, exchange.plain) {
        if let message = try plain.next() { exchange.plain.append(message) }
        if let message = try holdfast.next() { exchange.holdfast.append(message) }
      }
    } catch {
      return ReplyDifference(exchange, "\(error)")
    }
    if request.isPublication { try awaitDelivery() }
    return allows(exchange) ? nil : ReplyDifference(exchange)
  }

  private func receiverCount(_ request: Request, _ reply: [[UInt8]]) -> Int {
    guard request.isPublication, let line = reply.first?.dropFirst().dropLast(2)
    else { return 0 }
    return Int(String(decoding: line, as: UTF8.self)) ?? 0
  }

  private func compareInvalidations() -> ReplyDifference? {
    let exchange = Exchange(
      request: Request("CLIENT", "TRACKING"), plain: plain.invalidations,
      holdfast: holdfast.invalidations)
    guard exchange.plain != exchange.holdfast else { return nil }
    return ReplyDifference(exchange, "what was said of tracked keys")
  }
}

/// How often tracking has begun. Redis remembers what a connection has read beyond the end of
/// its tracking (`tracking.c`, `disableTracking`), and tells of those keys in a later period. The
/// client no longer has a copy of them, and behind the daemon it may have another connection.
private struct TrackingPeriods {
  private var count = 0
  private var isOn = false

  var hasBegunAnew: Bool { count > 1 }

  mutating func note(_ exchange: Exchange) {
    guard exchange.plain.first?.first == UInt8(ascii: "+") else { return }
    let request = exchange.request
    let isTracking = request.name == "CLIENT|TRACKING"
    if request.word(0) == "RESET" || isTracking && request.word(2) == "OFF" {
      isOn = false
    } else if isTracking, request.word(2) == "ON", !isOn {
      isOn = true
      count += 1
    }
  }
}
