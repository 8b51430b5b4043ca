// SPDX-License-Identifier: Apache-2.0
import Failover
import Testing

@testable import Proxy

@Suite struct StampKeyTests {
  @Test(arguments: [
    ("", true), (":{@ABC}", true), ("2", false), (":", false), (":user", false), (":{", false),
    (":{}", false), (":{a", false), (":{a}:b", false), (":{a}{b}", false),
  ]) func hidesNotificationsOnlyForStampKeys(suffix: String, isStampKey: Bool) {
    let key = "holdfast:stamps" + suffix
    #expect(StampKey.matches(key.utf8) == isStampKey)
    for (channel, payload) in [("__keyspace@3__:\(key)", "zadd"), ("__keyevent@3__:zadd", key)] {
      let message = [UInt8].command(["message", channel, payload])
      let isHidden = message.withUnsafeBytes { Barrier.isOwn(message: $0) }
      #expect(isHidden == isStampKey, "\(channel)")
    }
  }
}
