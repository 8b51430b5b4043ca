// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import RESP
import Testing

@testable import Proxy

@Suite("Commands that stop a script reach a busy Redis")
struct InterruptTests {
  private func busy(_ master: FakeMaster) -> Rig {
    let rig = Rig.serving(master) { $0.opened = ["SCRIPT|KILL", "FUNCTION|KILL", "SHUTDOWN"] }
    master.isBusy = true
    return rig
  }

  @Test func scriptKillBypassesQueueOnSpareConnection() {
    let master = FakeMaster()
    let rig = busy(master)
    master.isBusy = false
    let operatorClient = rig.connect()
    // Neither database nor protocol of the warm connection matter.
    #expect(rig.send(operatorClient, "HELLO 3", "SELECT 5").last == "+OK")
    master.isBusy = true
    let waiting = rig.connect()
    rig.push(waiting, "SET a 1")
    rig.advance(300)
    #expect(waiting.replies().isEmpty)
    master.log = []
    rig.push(operatorClient, "SCRIPT KILL", "PING")
    rig.pump()
    #expect(operatorClient.replies() == ["+OK", "+PONG"])
    #expect(!master.log.contains("SELECT 5") && !master.log.contains("RESET"))
    #expect(rig.upstream.pool.spares.count == 1, "given back as it was")
    rig.advance(300)
    #expect(waiting.replies() == ["+OK"])
    #expect(
      rig.send(operatorClient, "SCRIPT KILL") == ["-NOTBUSY No scripts in execution right now."])
    #expect(rig.send(operatorClient, "SET b 1") == ["+OK"])
    #expect(master.store.values[5] == ["b": "1"])
    rig.expectNothingHeld()
  }

  /// A function runs, and Redis says so: that is the answer.
  @Test func rejectedScriptKillIsNotRetried() {
    let master = FakeMaster()
    let rig = busy(master)
    let text =
      "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
    master.fault = { line, _ in line == "SCRIPT KILL" ? .error(text) : nil }
    #expect(rig.send(rig.connect(), "SCRIPT KILL") == ["-\(text)"])
    rig.expectNothingHeld()
  }

  @Test func lostShutdownReplyIsUncertain() {
    let master = FakeMaster()
    let rig = busy(master)
    master.fault = { line, _ in line == "SHUTDOWN NOSAVE" ? .dropAfter : nil }
    let client = rig.connect()
    #expect(rig.send(client, "SHUTDOWN NOSAVE")[0].hasPrefix("-UNCERTAIN"))
    master.isBusy = false
    rig.advance(300)
    #expect(rig.send(client, "SET a 1") == ["+OK"])
    rig.expectNothingHeld()
  }

  @Test func scriptKillIsDeniedByDefault() {
    let rig = Rig.serving()
    #expect(rig.send(rig.connect(), "SCRIPT KILL")[0].hasPrefix("-DENIED"))
  }

  @Test func scriptKillUsesExistingDedicatedConnection() {
    let master = FakeMaster()
    let rig = busy(master)
    master.isBusy = false
    let client = rig.connect()
    rig.send(client, "WATCH a")
    master.isBusy = true
    #expect(rig.send(client, "SCRIPT KILL") == ["+OK"])
    #expect(rig.send(client, "MULTI", "SET a 1", "EXEC").last == "[+OK]")
    #expect(rig.upstream.pool.spares.count == 1)
    rig.expectNothingHeld()
  }
}
