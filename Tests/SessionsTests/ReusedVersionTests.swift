// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: `VERSION` is met only by the data that was read with it, even after a failover.
@Suite struct ReusedVersionTests {
  @Test(arguments: TestRun.seeds(1...24))
  func aDiscardedVersionOverwritesNothing(seed: UInt64) async throws {
    try await withSessions { rig, app in
      var random = SeededGenerator(seed: seed)
      let (other, reads) = (try rig.connect(), VersionReads())
      let id = text(try other.create("{}"))
      let key = try other.sessionKey(bytes(id))
      guard case .bulk(let replicated) = try other.redis(bytes("DUMP"), key) else {
        throw LabError.failed("DUMP failed")
      }
      func read(on worker: Runner) throws -> SessionReply {
        worker.reads = reads
        return try random.oneIn(2) ? worker.run("GET", id) : worker.run("GET", id, "FULL")
      }
      try other.run("SET", id, #"{"a":1}"#)
      #expect(try read(on: rig.connect())["version"].integerValue == 2)

      let survives = seed.isMultiple(of: 4)
      reads.masterChanged(at: app.now())
      if !survives {
        _ = try other.redis(bytes("RESTORE"), key, bytes(600_000), replicated, bytes("REPLACE"))
        try rig.connect().run("SET", id, #"{"b":1}"#)
      }
      if random.oneIn(2) { _ = try read(on: rig.connect()) }

      app.reads = reads
      let data = #"{"a":1,"c":1}"#
      let expected = survives ? "answer" : "CONFLICT"
      switch seed % 3 {
      case 0:
        #expect(try app.run("REGENERATE", id, "VERSION", "2", "DATA", data).word == expected)
      case 1:
        #expect(try app.run("SET", id, data, "VERSION", "2").word == expected)
        let version = try read(on: app)["version"].integerValue ?? 0
        #expect(try app.run("SET", id, "retried", "VERSION", "\(version)").word == "answer")
      default:
        try app.run("SET", id, data, "VERSION", "2", "MERGE", #"{"a":1}"#)
        #expect(try read(on: app)["data"].text == (survives ? data : #"{"b":1,"c":1}"#))
      }
    }
  }
}
