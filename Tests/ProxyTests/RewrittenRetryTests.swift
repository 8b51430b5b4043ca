// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// Command rewrites do not change which commands are retried.
@Suite struct RewrittenRetryTests {
  private static let writes = ["INCR other", "SET web:1 a", "HSET web:1 f v", "DEL web:1 web:2"]
  private let master = FakeMaster()
  private let rig: Rig
  private let client: FakeClient

  /// The client may use neither the rewrites' scripts nor their tombstone keys.
  init() {
    var rewrites = CommandRewrites()
    rewrites.ttlPrefixes = [Array("web:".utf8)]
    rewrites.tombstonePrefixes = rewrites.ttlPrefixes
    var rule = AccessPolicy.Rule(text: "uid=33")
    rule.uids = [33]
    rule.kinds = [.read, .write]
    rule.keyPrefixes = [Array("web:".utf8), Array("other".utf8)]
    rig = Rig.serving(master) {
      $0.rewrites = rewrites
      $0.access = AccessPolicy()
      $0.access?.rules = [rule]
    }
    client = rig.connect(Peer(pid: 1, uid: 33, gid: 33))
    master.log = []
  }

  private func failFirstWrite(with fault: Fault) {
    var isFirst = true
    master.fault = { line, _ in
      guard isFirst, line.hasPrefix("INCR") || line.hasPrefix("EVAL") else { return nil }
      isFirst = false
      return fault
    }
  }

  private func expectWriteWasRepeatedUnchanged() {
    let attempts = master.log.filter { $0.hasPrefix("INCR") || $0.hasPrefix("EVAL") }
    #expect(attempts.count == 2 && attempts.first == attempts.last)
    #expect(!client.replies().joined().contains("-"))
    rig.expectNothingHeld()
  }

  @Test(arguments: writes) func aRejectedTransactionWaits(_ write: String) {
    failFirstWrite(with: .error("NOREPLICAS Not enough good replicas to write."))
    rig.push(client, "MULTI", write, "EXEC")
    rig.advance(300)
    expectWriteWasRepeatedUnchanged()
  }

  @Test(arguments: writes) func aRejectedWriteAfterWatchWaits(_ write: String) {
    rig.send(client, "WATCH other")
    failFirstWrite(with: .error(FakeConnection.readOnly))
    rig.push(client, write)
    rig.advance(300)
    expectWriteWasRepeatedUnchanged()
  }

  @Test(arguments: writes.dropFirst()) func aLostTransactionIsRetried(_ write: String) {
    failFirstWrite(with: .dropBefore)
    rig.push(client, "MULTI", write, "EXEC")
    rig.advance(300)
    expectWriteWasRepeatedUnchanged()
  }
}
