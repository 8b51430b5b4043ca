// SPDX-License-Identifier: Apache-2.0
import NIOConcurrencyHelpers
import NIOCore

/// Tracks clients whose TLS handshake is in progress. If there are too many, the oldest is closed:
/// legitimate clients finish within milliseconds, so the oldest is only using up capacity.
final class Handshakes: Sendable {
  private struct State {
    var open: [UInt64: any Channel] = [:]
    var last: UInt64 = 0
    /// A lower bound on the IDs of the handshakes in progress.
    var oldest: UInt64 = 1
    var unfinished = 0
    var toldAt: NIODeadline?
  }

  private static let tellEvery = TimeAmount.seconds(10)

  private let state = NIOLockedValueBox(State())
  private let openMax: Int
  private let reserve: DescriptorReserve?
  private let tell: @Sendable (Int) -> Void

  /// `tell` receives the total number of failed handshakes, at most once per `tellEvery`.
  init(openMax: Int, reserve: DescriptorReserve? = nil, tell: @escaping @Sendable (Int) -> Void) {
    self.openMax = openMax
    self.reserve = reserve
    self.tell = tell
  }

  /// The number of handshakes that have failed to complete since startup.
  var unfinishedCount: Int { state.withLockedValue { $0.unfinished } }

  /// Registers a new handshake and returns its ID.
  func begin(_ channel: any Channel) -> UInt64 {
    let lacksDescriptors = reserve?.isFullForHandshakes ?? false
    let (id, crowdedOut) = state.withLockedValue { state -> (UInt64, (any Channel)?) in
      state.last += 1
      state.open[state.last] = channel
      guard state.open.count > openMax || lacksDescriptors else { return (state.last, nil) }
      while state.open[state.oldest] == nil { state.oldest += 1 }
      return (state.last, state.open.removeValue(forKey: state.oldest))
    }
    crowdedOut?.close(promise: nil)
    return id
  }

  /// Records that a handshake has succeeded, failed, timed out or been evicted.
  func end(_ id: UInt64, isAgreed: Bool) {
    let count = state.withLockedValue { state -> Int? in
      state.open[id] = nil
      guard !isAgreed else { return nil }
      state.unfinished += 1
      let now = NIODeadline.now()
      if let told = state.toldAt, now - told < Self.tellEvery { return nil }
      state.toldAt = now
      return state.unfinished
    }
    if let count { tell(count) }
  }
}
