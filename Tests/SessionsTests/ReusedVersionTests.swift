// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// The rule: `VERSION` is met only by the data that was read with it, even after a failover.
@Suite(.needsRedis) struct ReusedVersionTests {
  @Test(arguments: TestRun.seeds(1...24))
  func writeBasedOnAVersionLostInFailoverConflictsOrMerges(seed: UInt64) async throws {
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

  @Test(arguments: [[], ["VERSION", "2"], ["ID", "an-id-that-the-app-chose"]], [false, true])
  func regenerationDoesNotCommitDataLostInAFailover(options: [String], isLossless: Bool)
    async throws
  {
    try await withSessions { rig, app in
      let read = try UnreplicatedRead(rig, by: app)
      app.beforeCall = { call in
        guard call.script?.name == "commit" else { return }
        try read.failOver(isLossless: isLossless)
        (app.beforeCall, app.hasMasterChanged) = (nil, true)
      }
      let reply = try app.run((["REGENERATE", read.id] + options).map { bytes($0) })
      #expect(reply.word == (options.first == "VERSION" && !isLossless ? "CONFLICT" : "answer"))
      let found = try app.run("GET", reply["id"].text ?? read.id)
      #expect(found["data"].text == (isLossless ? "read" : "kept"))
    }
  }

  @Test(arguments: [[], ["ID", "an-id-that-the-app-chose"]], [false, true])
  func regenerationDoesNotCommitAStaleCopyRestoredByAFailover(options: [String], isLossless: Bool)
    async throws
  {
    try await withSessions { rig, app in
      let other = try rig.connect()
      let id = text(try other.create("first"))
      var (key, firstCopy): ([UInt8], [UInt8]?) = ([], nil)
      app.beforeCall = { call in
        guard case .script(let script, let keys, _) = call.body else { return }
        if ["copy", "claimid"].contains(script.name) { key = keys[0] }
        guard script.name == "commit" else { return }
        guard let replicated = firstCopy else {
          firstCopy = try other.redis(bytes("DUMP"), key).bulk
          try other.run("SET", id, "kept")
          return
        }
        if isLossless {
          _ = try app.execute(call)
        } else {
          _ = try other.redis(bytes("RESTORE"), key, bytes(600_000), replicated, bytes("REPLACE"))
        }
        (app.beforeCall, app.hasMasterChanged) = (nil, true)
      }
      let reply = try app.run((["REGENERATE", id] + options).map { bytes($0) })
      let commits = app.scripts.filter { $0 == "commit" }.count
      #expect(commits == (isLossless ? 3 : 4))
      #expect(try other.run("GET", text(reply.id))["data"].text == "kept")
    }
  }

  enum Event: CaseIterable { case regeneration, readInGracePeriod, eviction }

  @Test(arguments: Event.allCases, ["SET", "REGENERATE"])
  func detectsAReusedVersionAfterRegenerationOrEviction(_ event: Event, command: String)
    async throws
  {
    for isLossless in [false, true] {
      try await withSessions { rig, app in
        let read = try UnreplicatedRead(rig, by: app, isRegenerated: event == .readInGracePeriod)
        if event != .eviction { try read.failOver(isLossless: isLossless) }
        switch event {
        case .regeneration, .readInGracePeriod:
          try rig.connect().run("REGENERATE", read.liveID, "GRACE", "600000")
        case .eviction:
          app.beforeCall = { call in
            guard call.isWrite else { return }
            for version in Int64(1)...50_000 {
              read.reads.record([], version: version, digest: 0, at: 0)
            }
            try read.failOver(isLossless: isLossless)
            (app.beforeCall, app.hasMasterChanged, app.hasLostConnection) = (nil, true, true)
          }
        }
        let reply = try read.write(command, on: app)
        #expect(reply.word == (isLossless ? "answer" : "CONFLICT"))
        let id = reply["id"].text ?? read.id
        let found = try app.run("GET", id)
        #expect(found["data"].text == (isLossless ? "new" : "kept"))
        let version = found["version"].integerValue ?? 0
        #expect(try app.run("SET", id, "retried", "VERSION", "\(version)").word == "answer")
      }
    }
  }

  @Test(arguments: ["SET", "REGENERATE"])
  func aWriterThatLostItsLockKeepsTheVersionUnchanged(command: String) async throws {
    try await withSessions { rig, app in
      let (read, holder) = (try UnreplicatedRead(rig, by: app), try rig.connect())
      try read.failOver(isLossless: false)
      let lock = holder.keys.lock(try holder.stored(bytes(read.id)))
      _ = try holder.redis(bytes("SET"), lock, bytes("b:2"), bytes("EX"), bytes(600))
      #expect(try read.write(command, on: app, ["TOKEN", "a:1"]).word == "LOCKLOST")
      #expect(try read.write(command, on: holder, ["TOKEN", "b:2"]).word == "answer")
    }
  }
}

/// A session whose version 2 an app has read before any replica received it.
private struct UnreplicatedRead {
  let reads = VersionReads()
  /// The ID that the app uses.
  let id: String
  let liveID: String
  private let rig: Rig
  private let replicated: [UInt8]

  init(_ rig: Rig, by app: Runner, isRegenerated: Bool = false) throws {
    let other = try rig.connect()
    let id = text(try other.create("first"))
    let live = try isRegenerated ? other.run("REGENERATE", id, "GRACE", "600000").id : bytes(id)
    (self.rig, self.id, liveID) = (rig, id, text(live))
    replicated = try other.redis(bytes("DUMP"), other.sessionKey(live)).bulk ?? []
    try other.run("SET", id, "read")
    app.reads = reads
    #expect(try app.run("GET", id)["version"].integerValue == 2)
  }

  /// Unless the failover is lossless, another host's write then reuses version 2.
  func failOver(isLossless: Bool) throws {
    let other = try rig.connect()
    reads.masterChanged(at: other.now())
    if isLossless { return }
    let key = try other.sessionKey(bytes(liveID))
    _ = try other.redis(bytes("RESTORE"), key, bytes(600_000), replicated, bytes("REPLACE"))
    #expect(try other.run("SET", id, "kept") == .value(.integer(2)))
  }

  func write(_ command: String, on app: Runner, _ options: [String] = []) throws -> SessionReply {
    let data = command == "SET" ? ["new"] : ["DATA", "new"]
    let arguments: [String] = [command, id] + data + ["VERSION", "2"] + options
    return try app.run(arguments.map { bytes($0) })
  }
}
