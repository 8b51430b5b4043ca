// SPDX-License-Identifier: Apache-2.0
import Failover

// Large requests are checked against Redis' limits, which Redis enforces by closing the connection.
extension Shard {
  enum SizeCheck {
    case fits
    /// Redis does not reveal its limits.
    case unknown
    /// The request was rejected, or waits for the limits.
    case stopped(Taken)
  }

  /// Checks a request's longest argument against limits that are at most a second old.
  func checkSize(_ client: Client, argumentBytes: Int) -> SizeCheck {
    switch memory.answers.find(RequestLimits.question, nowMilliseconds: now) {
    case .fresh(.settings(let settings)):
      let limits = RequestLimits(settings)
      guard let limit = limits.exceeded(by: argumentBytes) else {
        return limits.areKnown ? .fits : .unknown
      }
      noteClientRefused(client, "Redis' \(limit.name)")
      let text = ErrorReply.argumentTooLarge(argumentBytes, limit.name, limit.bytes)
      return .stopped(reject(client, .denied, text))
    case .fresh: return .unknown
    case .asked, .stale:
      guard !client.isFailingFast, askMaster(client, RequestLimits.question) else {
        return .unknown
      }
      return .stopped(.wait(.answer))
    }
  }
}
