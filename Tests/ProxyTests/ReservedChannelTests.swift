// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// Scripts that would speak on the sentinels' channel, wherever they come in.
struct ReservedChannelTests {
  private static let body = "redis.call('PUBLISH','__sentinel__:hello',ARGV[1])"

  @Test(arguments: [
    "EVAL \(body) 0 x", "EVAL redis.call('PUBLISH',ARGV[1],'x') 0 __sentinel__:hello",
    "EVALSHA abc 0 __sentinel__:hello", "SCRIPT LOAD \(body)", "FUNCTION LOAD REPLACE \(body)",
    "PUBLISH __sentinel__:hello x",
  ]) func sentinelChannelIsDeniedInEveryConnectionMode(command: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master) { $0.opened = ["FUNCTION|RESTORE"] }
    let client = rig.connect()
    let refusal = rig.send(client, command).first ?? ""
    #expect(refusal.hasPrefix("-DENIED") && refusal.contains("reserved for Sentinel"), "\(refusal)")
    #expect(rig.send(client, "MULTI", command).last == refusal)
    #expect(rig.send(client, "EXEC").first?.hasPrefix("-EXECABORT") == true)
    #expect(rig.send(client, "WATCH a", command).last == refusal, "on a connection of its own")
    rig.send(client, "RESET", "HELLO 3", "SUBSCRIBE c")
    #expect(rig.send(client, command).last == refusal, "of a subscriber in RESP3")
    #expect(!master.log.contains { $0.contains("__sentinel__") })
    rig.expectNothingHeld()
  }

  /// What was refused must not come in by its digest, as scripts that ran do.
  @Test func deniedScriptIsNotCached() {
    let master = FakeMaster()
    master.digest = { Script("test", $0).digest }
    let rig = Rig.serving(master)
    let client = rig.connect()
    rig.send(client, "EVAL \(Self.body) 0 x", "EVAL return(1) 0")
    master.scripts = []
    let replies = rig.send(
      client, "EVALSHA \(Script("test", Self.body).digest) 0 x",
      "EVALSHA \(Script("test", "return(1)").digest) 0")
    #expect(replies.first?.hasPrefix("-NOSCRIPT") == true && replies.last == "ran", "\(replies)")
    #expect(!master.log.contains { $0.contains("__sentinel__") })
  }
}
