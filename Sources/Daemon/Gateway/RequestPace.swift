// SPDX-License-Identifier: Apache-2.0

/// Decides when to pause for batching, by counting requests and clients per millisecond and
/// requests per event-loop iteration.
///
/// A worker that is faster than its clients finds few requests in each iteration, so it pays for a
/// write on nearly every request. When many clients are active, a short pause lets requests
/// accumulate. With only a few clients, the worker never pauses.
struct RequestPace {
  /// The minimum number of requests per millisecond that makes a pause worthwhile.
  private static let worthWhile = 24
  /// The minimum number of clients per millisecond for a pause. With this many, they already wait
  /// for each other.
  private static let crowd = 12
  /// An iteration with this many requests needs no pause.
  private static let enough = 40

  private struct Window {
    var requests = 0
    var clients = 0
  }

  private var windowMicroseconds: Int64 = 0
  private var windowNumber: UInt32 = 0
  private var window = Window()
  private var lastWindow = Window()
  private var turnMicroseconds: Int64 = 0
  private var inTurn = 0

  /// Counts one read from a client as one request, even if it contains a pipeline. All calls in an
  /// iteration must pass the same time.
  ///
  /// - Parameter seenIn: The one-millisecond window in which the client was last seen. It is stored
  ///   with the client and starts at 0.
  mutating func countRequest(_ nowMicroseconds: Int64, seenIn: inout UInt32) {
    if nowMicroseconds != turnMicroseconds {
      turnMicroseconds = nowMicroseconds
      inTurn = 0
    }
    if nowMicroseconds - windowMicroseconds >= 1000 {
      let isNext = nowMicroseconds - windowMicroseconds < 2000
      lastWindow = isNext ? window : Window()
      windowMicroseconds = nowMicroseconds
      windowNumber &+= 1
      window = Window()
    }
    window.requests += 1
    inTurn += 1
    if seenIn != windowNumber {
      seenIn = windowNumber
      window.clients += 1
    }
  }

  /// Whether a pause is worthwhile. Called at the end of an iteration; an iteration without
  /// requests needs no pause.
  func isGathering(_ nowMicroseconds: Int64) -> Bool {
    lastWindow.requests >= Self.worthWhile && lastWindow.clients >= Self.crowd
      && inTurn < Self.enough && turnMicroseconds == nowMicroseconds && inTurn > 0
  }
}
