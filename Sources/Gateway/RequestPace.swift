// SPDX-License-Identifier: Apache-2.0

/// Counts the requests of a millisecond, their clients, and the requests of a turn.
///
/// A worker that is faster than its clients finds few requests in a turn, and pays a write for
/// each. Where many clients ask at the same time, a short pause lets requests gather. A few clients
/// never wait.
struct RequestPace {
  /// The fewest requests in a millisecond that make a pause worth while.
  private static let worthWhile = 24
  /// The fewest clients in a millisecond for a pause. Among so many, each waits for the others
  /// anyway.
  private static let crowd = 12
  /// With so many requests in one turn no pause is needed.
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

  /// Counts a client's bytes as one request, even if they are a pipeline. All calls of one turn
  /// have the same time.
  ///
  /// - Parameter seenIn: The number of the millisecond in which the client was last seen. It is
  ///   kept with the client, and is 0 at first.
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

  /// Whether a pause is worth while. Asked at the end of a turn; a turn without requests needs no
  /// pause.
  func isGathering(_ nowMicroseconds: Int64) -> Bool {
    lastWindow.requests >= Self.worthWhile && lastWindow.clients >= Self.crowd
      && inTurn < Self.enough && turnMicroseconds == nowMicroseconds && inTurn > 0
  }
}
