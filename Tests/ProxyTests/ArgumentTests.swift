// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Sessions
import Testing

@testable import Proxy

/// Commands with too few arguments, or none.
@Suite struct ArgumentTests {
  private static let names =
    CommandTable.standard.specs.map { $0.name.replacing("|", with: " ") }

  /// What reads an argument must not rely on its being there: a trap ends the daemon for everybody.
  @Test(arguments: [false, true]) func missingArgumentsNeverCrash(hasRules: Bool) {
    var policy = AccessPolicy()
    policy.adminUIDs = [0]
    let master = FakeMaster()
    master.checksArity = true
    let rig = Rig.serving(master) { configuration in
      if hasRules { configuration.access = policy }
    }
    for name in Self.names {
      for arguments in ["", " *", " a", " a 1", " a 1 b"] {
        for peer in [nil, Peer(pid: 1, uid: 0, gid: 0)] {
          let client = rig.connect(peer)
          rig.send(client, name + arguments)
          rig.leave(client)
        }
      }
    }
    #expect(rig.send(rig.connect(), "PING") == ["+PONG"])
  }

  /// Redis compares names up to a zero byte: it would take these for commands that change the
  /// connection, which others share.
  @Test(arguments: [
    "MONITOR\0a", "SELECT\0 5", "FLUSHALL\0", "CONFIG SET\0 maxmemory 1",
    "CLIENT KILL\0 ID 3",
  ]) func aZeroByteInANameIsRefusedHere(command: String) {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    master.log = []
    let client = rig.connect()
    #expect(rig.send(client, command).first?.hasPrefix("-ERR unknown command") == true)
    #expect(rig.send(client, "MULTI", command, "EXEC").last?.hasPrefix("-EXECABORT") == true)
    let name = command.prefix { $0 != " " }
    #expect(!master.log.contains { $0.hasPrefix(name) })
  }

  @Test func forwardsUnknownCommandWithZeroByteUnlessHTTP() {
    let master = FakeMaster()
    let rig = Rig.serving(master)
    #expect(rig.send(rig.connect(), "MODULE.X a\0b").first?.hasPrefix("-ERR") == true)
    #expect(master.log.contains { $0.hasPrefix("MODULE.X") })
    // It closes the connection of whoever speaks HTTP.
    #expect(rig.send(rig.connect(), "POST\0 /").first?.hasPrefix("-DENIED") == true)
    #expect(!master.log.contains { $0.hasPrefix("POST") })
  }

  /// The same for options, by which a command's way is chosen.
  @Test func anOptionEndsAtAZeroByte() {
    let bytes = Array("db\0x".utf8)
    bytes.withUnsafeBytes {
      #expect($0.isKeyword("DB") && !$0.isKeyword("DBX") && !$0.isKeyword("D"))
    }
  }

  @Test(arguments: [
    "SESSION.LOGOUTALL", "SESSION.GET", "SESSION.SET", "SESSION.KILL a",
  ]) func missingArgumentReturnsError(command: String) throws {
    let rig = Rig.serving()
    let reply = try #require(rig.send(rig.connect(), command).first)
    #expect(reply.hasPrefix("-ERR"), "\(reply)")
  }
}
