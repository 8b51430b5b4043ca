// SPDX-License-Identifier: Apache-2.0
import Proxy
import ProxyTestKit
import RESP
import TestSupport
import Testing

/// The rule: whatever the password file contains, each client gets the reply to its own command.
struct ReauthenticationTests {
  @Test(arguments: TestRun.seeds(1...24))
  func repliesReachTheRightClientsAfterANewPasswordIsRejected(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    let shard = StampedShard(isCluster: seed & 1 == 0) { $0.isExactlyOnce = seed & 2 == 0 }
    let (rig, server) = (shard.rig, shard.master.server)
    let clients = (0..<6).map { _ in rig.connect() }
    var counts = clients.indices.map { $0 * 1000 }
    for (index, client) in clients.enumerated() {
      rig.send(client, "HELLO \(Int.random(in: 2...3, using: &random))")
      shard["key\(index)"] = "\(counts[index])"
    }
    for round in 0..<10 {
      server.isFrozen = true
      let moment = Int.random(in: clients.indices, using: &random)
      var expected: [[String]] = []
      for (index, client) in clients.enumerated() {
        if index == moment {
          let wrong = Credentials(username: nil, password: "wrong\(round)")
          rig.worker.credentialsChanged(wrong, nowMilliseconds: rig.now)
        }
        let isWrite = Bool.random(using: &random)
        if isWrite { counts[index] += 1 }
        rig.push(client, "\(isWrite ? "INCR" : "GET") key\(index)")
        expected.append(["\(isWrite ? ":" : "")\(counts[index])"])
        if Bool.random(using: &random) { rig.pump() }
      }
      server.isFrozen = false
      rig.advance(500, step: 50)
      #expect(clients.map { $0.replies() } == expected)
    }
    #expect(rig.worker.passwordRejection?.hasPrefix("WRONGPASS") == true)
  }
}
