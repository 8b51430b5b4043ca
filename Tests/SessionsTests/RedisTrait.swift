// SPDX-License-Identifier: Apache-2.0
import RedisLab
import TestSupport
import Testing

extension Trait where Self == ConditionTrait {
  /// For a test that starts a server. `Tests/run` installs one, so there its absence is a failure.
  static var needsRedis: Self {
    .enabled(
      if: TestRun.isScheduled || (try? RedisServer.find()) != nil,
      "needs a Redis server: install redis-tools, or use Tests/run")
  }
}
