// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

/// An error never replaces a reply whose data may exist nowhere else.
@Suite struct UnconfirmedReplyTests {
  private static let job = "$3\r\njob\r\n"

  /// A master without replicas that gives `reply` to the command `name`.
  private static func master(answering name: Substring?, with reply: String) -> FakeMaster {
    let master = FakeMaster()
    (master.replicaCount, master.isHoldingWaits) = (0, true)
    master.fault = { line, _ in
      line.split(separator: " ").first == name ? .result(Array(reply.utf8)) : nil
    }
    return master
  }

  /// Sends the commands, lets `event` happen while the last reply is held, and returns that reply.
  private static func lastReply(
    to commands: [String], _ reply: String = job, durability: Durability = replicated,
    isExactlyOnce: Bool = true, _ event: (Rig) -> Void = { _ in }
  ) -> String {
    let master = master(answering: commands.last?.split(separator: " ").first, with: reply)
    let rig = Rig.serving(master) {
      ($0.durability, $0.isExactlyOnce) = (durability, isExactlyOnce)
    }
    let client = rig.connect()
    for command in commands.dropLast() { rig.send(client, command) }
    rig.push(client, commands.last ?? "")
    rig.advance(100)
    #expect(client.replies().isEmpty, "the reply waits for the replicas")
    event(rig)
    rig.advance(500)
    return String(client.replies().joined().prefix { $0 != " " })
  }

  private static let replicated = Durability.replicated(.all, timeoutMilliseconds: 300)

  private static let pops = [
    "LPOP q", "RPOP q 2", "BLPOP q 0", "BRPOPLPUSH q r 0", "LMOVE q r LEFT LEFT", "SPOP s",
    "ZPOPMIN z", "GETDEL k", "XREADGROUP GROUP g c STREAMS s >", "XAUTOCLAIM s g c 0 0",
  ]

  private static let results = [
    "EVAL script 0", "FCALL f 0", "GETSET k v", "SET k v GET", "JSON.ARRPOP k",
  ]

  @Test(arguments: pops + results + ["GETEX k EX 5"])
  func dataIsDeliveredAfterTheTimeout(command: String) {
    #expect(Self.lastReply(to: [command]) == "job")
  }

  @Test(arguments: [
    ("XADD s * f v", job), ("INCRBYFLOAT n 1", job), ("EVAL script 0", ":1\r\n"),
    ("EVAL script 0", "+OK\r\n"), ("SET k v GET", "$-1\r\n"),
    ("FCALL f 0", "*2\r\n:1\r\n$-1\r\n"),
  ])
  func anAcknowledgementIsReplaced(command: String, reply: String) {
    #expect(Self.lastReply(to: [command], reply) == "-UNREPLICATED")
  }

  @Test(arguments: [
    (["BLPOP q 0"], true), (["GET k", "DEL k"], true), (["EVAL script 0"], true),
    (["SET k v", "GET k"], false), (["SET k v"], false),
  ])
  func aTransactionIsDeliveredIfItCanRemoveWhatItReturns(queued: [String], isDelivered: Bool) {
    let reply = Self.lastReply(
      to: ["MULTI"] + queued + ["EXEC"], "*1\r\n" + Self.job, isExactlyOnce: false)
    #expect(reply == (isDelivered ? "[job]" : "-UNREPLICATED"))
  }

  /// The new master may have the pop, so the job would be lost.
  @Test(arguments: pops) func aPopIsDeliveredWhenTheMasterIsReplaced(command: String) {
    #expect(
      Self.lastReply(to: [command], isExactlyOnce: false) {
        $0.serve(FakeMaster(port: 6380, runID: "run-b"))
      } == "job")
  }

  @Test(arguments: [(["BLPOP q 0"], "[job]"), (["BLPOP q 0", "SET k v"], "-UNCERTAIN")])
  func aTransactionOutlivesItsMasterOnlyIfItJustPops(queued: [String], expected: String) {
    let reply = Self.lastReply(
      to: ["MULTI"] + queued + ["EXEC"], "*1\r\n" + Self.job, isExactlyOnce: false
    ) {
      $0.serve(FakeMaster(port: 6380, runID: "run-b"))
    }
    #expect(reply == expected)
  }

  /// The script may have written something, and the new master may lack it.
  @Test(arguments: results) func aWriteIsNotAcknowledgedWhileTheMasterIsLost(command: String) {
    #expect(
      Self.lastReply(to: [command], isExactlyOnce: false) {
        $0.serve(FakeMaster(port: 6380, runID: "run-b"))
      }
        == "-UNCERTAIN")
    #expect(
      Self.lastReply(to: [command]) { $0.announce(.waiting(reason: "down")) } == "-UNREPLICATED")
  }

  @Test(arguments: [("LPOP q", "job"), ("EVAL script 0", "-UNCERTAIN")])
  func aFenceThatLastsTooLongDoesNotLoseAJob(command: String, expected: String) {
    let master = Self.master(answering: command.split(separator: " ").first, with: Self.job)
    let rig = Rig.serving(master) {
      $0.ignoreReplicas()
      $0.waitMilliseconds = 1000
    }
    let client = rig.connect()
    master.isHoldingReplies = true
    rig.send(client, command)
    rig.fence()
    master.isHoldingReplies = false
    rig.advance(100)
    #expect(client.replies().isEmpty)
    rig.advance(1100)
    #expect(client.replies().joined().prefix { $0 != " " } == expected)
  }

  @Test func everyListedCommandIsAKnownWrite() {
    let writes = CommandTable.standard.specs.filter(\.isWrite).map(\.name)
    #expect(ReplyContent.dataCommands.subtracting(writes) == [])
    let unlisted = writes.filter { $0.contains("POP") && !$0.hasPrefix("B") }
    #expect(Set(unlisted).subtracting(ReplyContent.dataCommands) == [])
  }
}
