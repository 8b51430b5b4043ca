// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import Settings

@Suite struct HostLossSettingsTests {
  @Test(
    arguments: [
      ("sentinel", true, "600", nil), ("cluster", true, "1500ms", nil), ("redis", false, "0", nil),
      ("sentinel", false, "600", "requires failover.fastFailover"),
      ("cluster", true, "599", "must be 0, or at least 600"),
      ("redis", true, "600", "requires Sentinel or a cluster"),
    ] as [(String, Bool, String, String?)])
  func theLimitIsRefusedIfItCannotWork(
    mode: String, isFast: Bool, limit: String, problem: String?
  ) throws {
    let target =
      switch mode {
      case "sentinel": "sentinel: {addresses: [s:26379], master: m}"
      case "cluster": "cluster: {addresses: [c:6379]}"
      default: "redis: {address: r:6379}"
      }
    let text = "\(target)\nfailover: {fastFailover: \(isFast), hostLossMilliseconds: \(limit)}\n"
    guard let problem else {
      let settings = try load(text)
      return #expect(settings.failover.hostLossMilliseconds == Int64(limit.filter(\.isNumber)))
    }
    let found = try problems(text)
    #expect(found.count == 1 && found[0].contains(problem))
  }
}
