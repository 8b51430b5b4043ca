// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP
import Sessions
import Testing

@testable import Proxy

/// A rejected script waits like any other write, even if the rejection ends immediately afterward.
@Suite struct RejectedScriptTests {
  private static let noReplicas = "NOREPLICAS Not enough good replicas to write."
  private let master = SessionCommandTests.master()

  private static func raised(by source: String) -> String {
    "\(noReplicas) script: \(Script("test", source).digest), on @user_script:1."
  }

  /// Answers the first script with `error`, and accepts everything after it.
  private func rejectOnce(with error: String) {
    var isRejecting = true
    master.fault = { line, _ in
      guard isRejecting, line.hasPrefix("EVAL") else { return nil }
      isRejecting = false
      return .error(error)
    }
  }

  @Test(
    arguments: [
      ("call", raised(by: "call")), ("pcall", noReplicas), ("call", FakeConnection.readOnly),
      ("publish", "BUSY Redis is busy running a script."),
      ("error_reply(cjson)", raised(by: "error_reply(cjson)")),
    ], [false, true])
  func theSourceProvesTheRejection(_ example: (String, String), _ isWatching: Bool) {
    let rig = Rig.serving(master)
    let client = rig.connect()
    if isWatching { rig.send(client, "WATCH w") }
    rejectOnce(with: example.1)
    #expect(rig.send(client, "EVAL \(example.0) 1 k") == [])
    rig.advance(200)
    #expect(client.replies() == ["+OK"])
    #expect(master.store.executed.count { $0.hasPrefix("EVAL") } == 1)
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    ("error_reply 1 k", noReplicas), ("error() 1 k", raised(by: "error()")),
    ("assert() 1 k", raised(by: "assert()")), ("publish 1 k", raised(by: "publish")),
    ("cjson 1 k", raised(by: "another script")),
    ("cjson 1 k \(Script("test", "cjson").digest)", raised(by: "cjson")),
  ])
  func aScriptThatMayHaveHadAnEffectIsNotRetried(_ call: String, _ error: String) {
    let rig = Rig.serving(master)
    let client = rig.connect()
    rejectOnce(with: error)
    rig.push(client, "EVAL \(call)")
    rig.advance(500)
    #expect(client.replies() == ["-\(error)"])
    #expect(master.log.count { $0 == "EVAL \(call)" } == 1)
  }

  /// The rejection ends while its reply is in transit, so a probe that is sent then succeeds.
  @Test(arguments: ["EVAL error() 1 k", "FCALL f 1 k"], [false, true])
  func aScriptIsSentWithItsProbeWhileRejectionsAreLikely(_ call: String, _ isNewMaster: Bool) {
    let rig = Rig.serving(isNewMaster ? FakeMaster(port: 6380, runID: "run-b") : master) {
      $0.durability = .async
    }
    let client = rig.connect()
    if isNewMaster { rig.serve(master) }
    master.fault = { line, _ in line.hasPrefix("PING") ? nil : .error(Self.noReplicas) }
    if !isNewMaster { rig.send(rig.connect(), "SET other 1") }
    rig.push(client, call)
    rig.endIteration()
    rig.shared(master)?.run()
    master.fault = { line, _ in line == call ? .bytes(Array(":1\r\n".utf8), isLast: false) : nil }
    rig.advance(2_500)
    #expect(client.replies() == [":1"])

    master.log = []
    #expect(rig.send(client, call) == [":1"])
    #expect(master.log == [call], "a steady master gets no probe")
    rig.expectNothingHeld()
  }

  @Test(arguments: [
    "NOSCRIPT No matching script. Please use EVAL.", "ERR Function not found",
    "ERR Error compiling script (new function): user_script:1: unexpected symbol",
  ])
  func aScriptThatDidNotStartLetsAnEarlierWriteWait(_ error: String) {
    let rig = Rig.serving(master) { $0.durability = .async }
    let client = rig.connect()
    master.fault = { line, _ in .error(line.hasPrefix("SET") ? Self.noReplicas : error) }
    #expect(rig.send(client, "SET k 1", "EVALSHA \(master.digest("unknown")) 1 k") == [])
    master.fault = nil
    rig.advance(200)
    #expect(client.replies() == ["+OK", "-\(error)"])
    rig.expectNothingHeld()
  }

  @Test(arguments: ["EVAL call 1 k", "EVAL error() 1 k"])
  func manyRejectedScriptsCostLinearWork(_ call: String) throws {
    let rig = Rig.serving(master) { $0.durability = .async }
    let clients = (0..<300).map { _ in rig.connect() }
    master.fault = { _, _ in .error(Self.noReplicas) }
    for client in clients { rig.push(client, call, "GET k") }
    rig.pump()
    master.fault = nil
    rig.advance(100, step: 100)
    #expect(clients.allSatisfy { $0.replies() == ["+OK", "nil"] })
    let examined = rig.upstream.pool.all.reduce(0) { $0 + $1.deferred.examinedCount }
    #expect(examined <= 10 * clients.count)
    rig.expectNothingHeld()
  }
}
