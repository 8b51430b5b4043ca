// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Interrupts each multi-step command at every step and compares the result with a model.
@Suite(.needsRedis) struct InterruptionTests {
  private enum Fault: CaseIterable {
    case lostRequest, lostReply
    /// The daemon is killed. Another daemon then lists, kills or evicts the user's sessions.
    case restartThenList, restartThenKill, restartThenLimit, restartThenReadAndLimit
  }

  private struct Killed: Error {}

  /// The user `U` has the sessions `A` (the oldest) and `B`. `V` is a visitor's session, `N` an
  /// unused id, `RAW` a framework's key, and `J` a JSON session at version 2. The model maps each
  /// of them to its data.
  private static let initial = [
    "A": "a", "B": "b", "V": "v", "N": "", "RAW": "raw", "J": #"{"a":1}"#,
  ]

  /// Each command with the entries of the model that it changes. Empty means gone.
  static let commands: [(String, [String: String])] = [
    ("SET A x", ["A": "x"]), ("SET A x VERSION 1", ["A": "x"]), ("TOUCH A ABSOLUTE 900000", [:]),
    ("CREATE n USER U ID N", ["N": "n"]), ("CREATE n USER U LIMIT 2 EVICT", ["A": ""]),
    ("CREATE n USER U LIMIT 3 REJECT", [:]), ("IMPORT RAW USER U ID N", ["N": "raw", "RAW": ""]),
    ("REGENERATE A GRACE 600000", [:]), ("REGENERATE A GRACE 600000 DATA x", ["A": "x"]),
    ("REGENERATE V USER U LOGIN LIMIT 2 EVICT", ["A": "", "V": ""]), ("DESTROY A", ["A": ""]),
    ("KILL U HANDLE", ["A": ""]), ("LOGOUTALL U", ["A": "", "B": ""]),
    ("LOGOUTALL U EXCEPT B", ["A": ""]), ("ATTACH U RAW", [:]), ("LOGIN U FAIL", [:]),
    (#"SET J {"b":1} VERSION 1 MERGE {}"#, ["J": #"{"a":1,"b":1}"#]), ("GET A SLIDE 0", [:]),
    ("CREATE n USER U LOGIN ID N", ["N": "n"]), ("REGENERATE A ID N GRACE 0", ["A": "", "N": "a"]),
    ("REGENERATE V ID N USER U LOGIN LIMIT 2 EVICT", ["A": "", "V": "", "N": "v"]),
    ("IMPORT RAW USER U ID N DATA x IFNOTREVOKED", ["N": "x", "RAW": ""]),
  ]

  @Test(arguments: commands)
  func everyStepIsSafe(line: String, changes: [String: String]) async throws {
    try await withSessions { rig, own in
      let other = try rig.connect()
      for fault in Fault.allCases {
        var step = 1
        while try Self.check(line, changes, fault, at: step, own, other) { step += 1 }
        #expect(step > 1)
      }
    }
  }

  /// Returns false if the command has no such step.
  private static func check(
    _ line: String, _ changes: [String: String], _ fault: Fault, at step: Int, _ own: Runner,
    _ other: Runner
  ) throws -> Bool {
    let user = "\(fault)-at-step-\(step)"
    let place = Comment(rawValue: user)
    let names = try populate(other, user: user)
    var isReached = false
    own.beforeCall = { call in
      guard own.calls.count == step else { return }
      isReached = true
      guard fault == .lostRequest || fault == .lostReply else { throw Killed() }
      if fault == .lostReply { _ = try own.execute(call) }
      own.hasLostConnection = true
    }
    defer { own.beforeCall = nil }
    var reply: SessionReply?
    do {
      reply = try own.run(line.split(separator: " ").map { bytes(names[String($0)] ?? String($0)) })
    } catch is Killed {}
    guard isReached else { return false }

    #expect(reply?.word ?? "answer" == "answer", place)
    var live: [String: SessionReply] = [:]
    for (name, before) in initial {
      let id = names[name] ?? ""
      let session = try other.run("GET", id, "NOTOUCH", "FULL")
      let data = name == "RAW" ? try other.redis(bytes("GET"), bytes(id)) : session["data"]
      let allowed = [changes[name] ?? before] + (reply == nil ? [before] : [])
      #expect(allowed.contains(data.text ?? ""), "\(name), \(user)")
      if session["user"] == .text(user) { live[id] = session }
    }
    let rows = try other.run("LIST", user).rows.compactMap { $0["handle"]?.text }
    #expect(Set(rows).count == rows.count, place)
    for (id, session) in live {
      #expect(rows.contains(session["handle"].text ?? ""), place)
      let entry = IndexMember.session(try other.stored(bytes(id)))
      let score = try other.redis(bytes("ZSCORE"), other.keys.index(ofUser: bytes(user)), entry)
      #expect(score.integerValue ?? .max >= session["absolute"].integerValue ?? 0, place)
    }
    try revoke(Array(live.keys), fault, names, other)
    return true
  }

  private static func revoke(
    _ live: [String], _ fault: Fault, _ names: [String: String], _ other: Runner
  ) throws {
    let user = names["U"] ?? ""
    var ids = live
    switch fault {
    case .lostRequest, .lostReply, .restartThenList: return
    case .restartThenKill:
      try other.run("KILL", user, names["HANDLE"] ?? "")
      ids = [names["A"] ?? ""]
    case .restartThenReadAndLimit:
      // The client learns the new id, and the old id's tombstone expires before the next login.
      ids = try live.map { id in
        guard let new = try other.run("GET", id)["id"].text else { return id }
        _ = try other.redis(bytes("DEL"), other.sessionKey(bytes(id)))
        return new
      }
      fallthrough
    case .restartThenLimit: try other.run("CREATE", "last", "USER", user, "LIMIT", "1", "EVICT")
    }
    for id in ids { #expect(try other.run("GET", id).word == "nil", "\(user)") }
  }

  private static func populate(_ runner: Runner, user: String) throws -> [String: String] {
    let oldest = try runner.run("CREATE", "a", "USER", user)
    _ = try runner.redis(
      bytes("HINCRBY"), runner.sessionKey(oldest.id), bytes("created"), bytes(-1000))
    let raw = runner.configuration.prefix + "framework:" + user
    _ = try runner.redis(bytes("SETEX"), bytes(raw), bytes(600), bytes("raw"))
    let json = text(try runner.create("{}"))
    try runner.run("SET", json, #"{"a":1}"#)
    return [
      "U": user, "A": text(try oldest.id), "HANDLE": oldest["handle"].text ?? "", "RAW": raw,
      "B": text(try runner.create("b", "USER", user)), "V": text(try runner.create("v")),
      "N": "given-id-" + user, "J": json,
    ]
  }

  @Test(arguments: [7, 8], [[], ["VERSION", "1"]])
  func aRetriedWriteRunsAtMostOnce(laterWrites: Int, condition: [String]) async throws {
    try await withSessions { rig, own in
      let other = try rig.connect()
      // A prior read selects the short write script.
      for hasRead in [false, true] {
        let id = text(try other.create("first"))
        if hasRead { try own.run("GET", id) }
        own.beforeCall = { call in
          guard call.isWrite else { return }
          own.beforeCall = nil
          _ = try own.execute(call)
          for number in 1...laterWrites { try other.run("SET", id, "\(number)") }
          own.hasLostConnection = true
        }
        let reply = try own.run((["SET", id, "mine"] + condition).map { bytes($0) })
        #expect(laterWrites == 7 ? reply == .value(.integer(2)) : reply.word == "UNCERTAIN")
        #expect(try other.run("GET", id)["data"] == .text("\(laterWrites)"))
      }
    }
  }

  @Test func killFollowsRegenerationsWhoseTombstonesHaveExpired() async throws {
    try await withSessions { _, runner in
      let made = try runner.run("CREATE", "a", "USER", "u")
      var id = try made.id
      for _ in 0..<3 {
        let key = try runner.sessionKey(id)
        id = try runner.run("REGENERATE", text(id), "GRACE", "0").id
        _ = try runner.redis(bytes("DEL"), key)
      }
      let handle = made["handle"].text ?? ""
      #expect(try runner.run("KILL", "v", handle)["count"] == .integer(0))
      #expect(try runner.run("KILL", "u", handle)["count"] == .integer(1))
      #expect(try runner.run("GET", text(id)).word == "nil")
    }
  }
}
