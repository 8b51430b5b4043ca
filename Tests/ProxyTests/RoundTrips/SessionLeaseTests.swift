// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import RedisLab
import TestSupport
import Testing

/// A master that is cut off may lack a logout, so no step of a command may rely on it.
@Suite(.needsRedis) struct SessionLeaseTests {
  /// A login writes to its user's shard before it reads the epoch of the session's former user.
  @Test(arguments: [0, 500] as [Int64])
  func aWriteToOneShardDoesNotExcuseAReadOfAnother(lease: Int64) async throws {
    try await SteppedHost.with(.cluster, sessionLeaseMilliseconds: lease) { host in
      let names = (0..<50).map { "a-name-for-one-shard-\($0)" }
      let former = names[0]
      let others = names.filter { !host.areOnOneShard($0, former) }
      host.call("SESSION.CREATE a ID \(others[0]) USER \(former)")
      host.settle()
      // This empties the cache, which would name the former user.
      host.failOver()
      host.pass(milliseconds: 100)
      host.shard(of: former).isCutOff = true
      host.pass(milliseconds: 1000)
      let client = host.rig.connect()
      host.rig.push(client, "SESSION.REGENERATE \(others[0]) ID \(others[1]) USER \(others[2])")
      host.pass(milliseconds: 800)
      #expect(client.values().count == (lease == 0 ? 1 : 0))
    }
  }
}
