// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Sessions
import Testing

@testable import Proxy

/// No session call reaches a master before its key format is known to be the current one.
@Suite struct KeyFormatCheckTests {
  private static let touch = "SESSION.TOUCH \(SessionCommandTests.id)"
  private static let check = "GET sessions:layout"

  private static func master(layout: String) -> FakeMaster {
    let master = SessionCommandTests.master()
    master.store.values[1] = ["sessions:layout": layout]
    return master
  }

  private static func rig(_ master: FakeMaster) -> Rig {
    let rig = Rig.serving(master)
    rig.worker.requireKeyFormatChecks()
    return rig
  }

  private static func sessionCalls(_ master: FakeMaster) -> [String] {
    master.log.filter { $0.contains("session") }
  }

  @Test func eachMasterIsCheckedOnceAndFirst() {
    let masters = [Self.master(layout: "braces"), Self.master(layout: "braces")]
    let rig = Self.rig(masters[0])
    let client = rig.connect()
    for master in masters {
      if master !== masters[0] { rig.serve(master) }
      for _ in 0..<3 { #expect(rig.send(client, Self.touch) == [":7"]) }
      #expect(Self.sessionCalls(master).first == Self.check)
      #expect(master.log.count { $0 == Self.check } == 1)
    }
    rig.expectNothingHeld()
  }

  @Test func aNewPrefixIsCheckedToo() {
    let master = Self.master(layout: "braces")
    master.store.values[1]?["p:sessions:layout"] = "braces"
    let rig = Self.rig(master)
    let client = rig.connect()
    rig.send(client, Self.touch)
    var configuration = rig.worker.configuration
    configuration.sessions.prefix = "p:"
    rig.worker.reconfigure(configuration)
    master.log = []
    #expect(rig.send(client, Self.touch) == [":7"])
    #expect(Self.sessionCalls(master).first == "GET p:sessions:layout")
  }

  @Test func commandsTimeOutUnexecutedDuringALongConversion() throws {
    let master = Self.master(layout: "former")
    master.fault = { line, _ in
      line.hasPrefix("SCAN") ? .bytes(Array("*2\r\n$1\r\n5\r\n*0\r\n".utf8), isLast: false) : nil
    }
    let rig = Self.rig(master)
    let client = rig.connect()
    rig.push(client, Self.touch)
    rig.advance(30_000, step: 1_000)
    let reply = try #require(client.replies().first)
    #expect(reply.hasPrefix("-NOMASTER") && reply.contains("key format"), "\(reply)")
    #expect(!master.log.contains { $0.contains("session:{") })
    #expect(rig.send(client, "SET a 1") == ["+OK"])
  }

  @Test func aRefusedConversionFailsCommandsWithItsCause() throws {
    let master = Self.master(layout: "former")
    master.fault = { line, _ in
      line.hasPrefix("SCAN") ? .bytes(Array("-NOPERM no scan\r\n".utf8), isLast: false) : nil
    }
    let rig = Self.rig(master)
    let client = rig.connect()
    let reply = try #require(rig.send(client, Self.touch).first)
    #expect(reply.hasPrefix("-NOPERM no scan") && reply.contains("key format"), "\(reply)")
    master.store.values[1] = ["sessions:layout": "braces"]
    #expect(rig.send(client, Self.touch) == [":7"])
    rig.expectNothingHeld()
  }
}
