// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import RedisLab
import Testing

@testable import Sessions

@Suite struct ParsingTests {
  private static let id = String(repeating: "a1", count: 32)
  private static let everyLoginOption =
    "USER u IDLE 1 ABSOLUTE 1 IP ::1 BIND ::1 REPORT META {} LIMIT 1 EVICT"

  private func parse(_ line: String) -> SessionReply? {
    var random = SeededGenerator(seed: 7)
    let arguments = line.split(separator: " ").map { word in
      bytes(word == "ID" ? Self.id : word == "''" ? "" : String(word))
    }
    switch SessionOperation.parse(
      arguments, SessionContext(SessionConfiguration()), random: &random)
    {
    case .operation: return nil
    case .refused(let reply): return reply
    }
  }

  @Test(arguments: [
    "session.create x", "SESSION.CREATE ''", "SESSION.CREATE x user u idle 1 absolute 315360000",
    "SESSION.CREATE x BIND 10.0.0.1 META {} IP ::1 LIMIT 1 reject USER u",
    "SESSION.CREATE x BIND ::/0 report IDLE 5", "SESSION.GET ID",
    "SESSION.GET ID notouch ip 1.2.3.4",
    "SESSION.SET ID x KEEPTTL TOKEN t VERSION 1", "SESSION.SET bad x", "SESSION.TOUCH ID",
    "SESSION.REGENERATE ID GRACE 0 USER u BIND 1.2.3.4/7 REPORT", "SESSION.DESTROY ID",
    "SESSION.BIND ID none", "SESSION.BIND ID 10.0.0.0/8 ENFORCE", "SESSION.LIST u CURSOR 0 COUNT 1",
    "SESSION.LIST u CURSOR 1764000000000-3", "SESSION.KILL u h", "SESSION.LOGOUTALL u EXCEPT ID",
    "SESSION.ATTACH u key", "SESSION.ATTACH u key META {} IP ::1", "SESSION.LOGIN u ok",
    "SESSION.LOGIN u FAIL IP ::1",
    "SESSION.CREATE x id ID", "SESSION.IMPORT key id ID USER u LIMIT 2 EVICT",
    "SESSION.GET ID full reason", "SESSION.TOUCH ID IDLE 1 ABSOLUTE 2 META {} IP ::1",
    "SESSION.REGENERATE ID USER u LOGIN DATA x IDLE 1 ABSOLUTE 1 META {} IP ::1 LIMIT 1 REJECT",
    "SESSION.REGENERATE ID CLEAR", "SESSION.LOGOUTALL u EXCEPT KEY sess:1", "SESSION.STATS active",
    "SESSION.STATS DURATION",
    "SESSION.STATS USER u", "SESSION.STATS LOGINS 2026-02-28 2026-03-01", "SESSION.SWEEP",
    "SESSION.STATS FAILURES 2026-03-01 COUNT 3", "SESSION.SWEEP REKEY PLAIN FOR 3 CURSOR 17",
    "SESSION.SWEEP RATE 1 DRYRUN PATTERN *", "SESSION.HELP", "SESSION.HELP session.get",
    "SESSION.HELP Lock", "SESSION.SET ID x VERSION 1 MERGE '' TOKEN t KEEPTTL",
    "SESSION.GET ID IP ::1 SLIDE 0 FULL REASON",
    "SESSION.CREATE x id ID LOGIN " + everyLoginOption,
    "SESSION.IMPORT key id ID DATA x IFNOTREVOKED " + everyLoginOption,
    "SESSION.REGENERATE ID id ID VERSION 1 TOKEN t GRACE 0 LOGIN DATA x " + everyLoginOption,
  ])
  func accepted(line: String) { #expect(parse(line) == nil) }

  @Test(arguments: [
    ("SESSION.SET ID x MERGE SECRET", "requires VERSION"), ("SESSION.GET ID SLIDE -1", "SLIDE"),
    ("SESSION.GET ID SLIDE 1 NOTOUCH", "cannot be combined"),
    ("SESSION.CREATE x LOGIN", "requires USER"), ("SESSION.CREATE x DATA SECRET", "ID, LOGIN"),
    ("SESSION.IMPORT key LOGIN", "IFNOTREVOKED"), ("SESSION.REGENERATE ID id SECRET", "16 to 256"),
    ("SESSION.NOSUCH x", "unknown SESSION command"), ("SESSION.CREATE", "too few arguments"),
    ("SESSION.DESTROY ID x", "too many arguments"), ("SESSION.CREATE x SECRET 1", "allowed: USER"),
    ("SESSION.CREATE x USER", "USER needs a value"), ("SESSION.CREATE x USER ''", "1 to 256 bytes"),
    ("SESSION.CREATE x IDLE 0", "IDLE must be an integer from 1 to 315360000 (seconds)"),
    ("SESSION.CREATE x IDLE -1", "IDLE must be"), ("SESSION.CREATE x IDLE 1.5", "IDLE must be"),
    ("SESSION.CREATE x IDLE SECRET", "IDLE must be"),
    ("SESSION.CREATE x ABSOLUTE 99999999999999999999", "ABSOLUTE must be"),
    ("SESSION.CREATE x IDLE 1 idle 2", "repeats an earlier option"),
    ("SESSION.CREATE x IP SECRET", "IP must be"),
    ("SESSION.CREATE x BIND SECRET", "BIND must be"),
    ("SESSION.CREATE x BIND 1.2.3.4/33", "BIND must be"),
    ("SESSION.CREATE x LIMIT 1 EVICT", "LIMIT requires USER"),
    ("SESSION.CREATE x USER u LIMIT 1", "followed by EVICT or REJECT"),
    ("SESSION.CREATE x USER u LIMIT 0 EVICT", "LIMIT must be"),
    ("SESSION.GET ID IP", "IP needs a value"), ("SESSION.GET ID SECRET", "allowed: IP, NOTOUCH"),
    ("SESSION.TOUCH ID NOTOUCH", "allowed: IP"),
    ("SESSION.SET ID x VERSION 0", "VERSION must be"),
    ("SESSION.SET ID x TOKEN ''", "TOKEN must be"),
    ("SESSION.SET ID x KEEPTTL keepttl", "repeats an earlier option"),
    ("SESSION.SET ID x EX", "allowed: VERSION"),
    ("SESSION.REGENERATE ID GRACE 3600001", "GRACE must be"),
    ("SESSION.REGENERATE ID CLEAR DATA SECRET", "cannot be combined"),
    ("SESSION.REGENERATE ID LOGIN", "LOGIN requires USER"),
    ("SESSION.REGENERATE ID LIMIT 1 EVICT", "LIMIT requires USER"),
    ("SESSION.CREATE x id SECRET", "16 to 256"),
    ("SESSION.IMPORT session:SECRET", "belongs to Holdfast"),
    ("SESSION.REGENERATE ID SECRET 1", "allowed: GRACE, LOGIN"),
    ("SESSION.BIND ID NONE REPORT", "NONE cannot be combined"),
    ("SESSION.BIND ID 1.2.3.4 SECRET", "unexpected argument"),
    ("SESSION.LIST u CURSOR SECRET", "CURSOR must be"),
    ("SESSION.LIST u COUNT 1001", "COUNT must be"),
    ("SESSION.LOGOUTALL u BUT ID", "allowed: EXCEPT"),
    ("SESSION.LOGOUTALL u EXCEPT", "EXCEPT needs"),
    ("SESSION.ATTACH u session:SECRET", "belongs to Holdfast"),
    ("SESSION.LOGIN u MAYBE", "OK or FAIL"),
    ("SESSION.STATS SECRET", "expected LOGINS"), ("SESSION.STATS USER", "needs a value"),
    ("SESSION.STATS ACTIVE now", "unexpected argument"),
    ("SESSION.STATS LOGINS 2026-03-01 2026-02-28", "a start and an end date"),
    ("SESSION.STATS LOGINS 2020-03-01 2026-02-28", "at most 366 days"),
    ("SESSION.SWEEP DRYRUN REMOVE", "cannot be combined"),
    ("SESSION.SWEEP CURSOR SECRET", "returned by SESSION.SWEEP"),
    ("SESSION.SWEEP REKEY PLAIN PATTERN x", "cannot be used with PATTERN"),
    ("SESSION.LOGIN u OK FROM x", "allowed: IP"),
    ("SESSION.STATS FAILURES SECRET", "requires a date"), ("SESSION.SWEEP RATE 0", "RATE must be"),
    ("SESSION.SWEEP ALL", "allowed: DRYRUN"), ("SESSION.HELP SECRET", "unknown command"),
    ("SESSION.LOCK ID", "lock queue"),
  ])
  func refused(line: String, reason: String) {
    guard case .error(let text)? = parse(line) else {
      Issue.record("accepted: \(line)")
      return
    }
    #expect(text.hasPrefix("ERR "))
    #expect(text.contains(reason), "\(text)")
    #expect(!text.contains("SECRET") && !text.contains(Self.id))
  }

  @Test func sizesOfUsersAndMeta() {
    var random = SeededGenerator(seed: 1)
    func isRefused(_ arguments: [[UInt8]]) -> Bool {
      switch SessionOperation.parse(
        arguments, SessionContext(SessionConfiguration()), random: &random)
      {
      case .operation: return false
      case .refused: return true
      }
    }
    let create = [bytes("SESSION.CREATE"), bytes("x")]
    for (size, refused) in [(1, false), (256, false), (257, true)] {
      #expect(
        isRefused(create + [bytes("USER"), [UInt8](repeating: 0xFF, count: size)]) == refused)
    }
    for (size, refused) in [(0, true), (1, false), (4096, false), (4097, true)] {
      #expect(isRefused(create + [bytes("META"), [UInt8](repeating: 0, count: size)]) == refused)
    }
  }

  @Test func tableOfCommands() {
    #expect(SessionCommand.all.count == 19)
    #expect(SessionCommand.named(bytes("session.get"))?.kind == .get)
    #expect(SessionCommand.named(bytes("SESSION.LIST"))?.isWrite == false)
    #expect(SessionCommand.named(bytes("GET")) == nil)
    var random = SeededGenerator(seed: 1)
    guard
      case .operation(var help) = SessionOperation.parse(
        [bytes("SESSION.HELP")], SessionContext(SessionConfiguration()), random: &random),
      case .reply(.value(let text)) = help.start(nowMilliseconds: 0)
    else {
      Issue.record("no help")
      return
    }
    for command in SessionCommand.all { #expect(text.text?.contains(command.name) == true) }
  }

  /// A read that needs no script asks the script where it does not understand a reply, and a call
  /// whose reply is missing is sent again.
  private static func receive(_ reply: RESPValue, _ operation: inout SessionOperation)
    -> SessionStep
  {
    var step = operation.received(reply, nowMilliseconds: 0)
    // Without the replies to its leading requests, a step sends them one by one.
    for _ in 1...6 {
      if case .call = step { step = operation.received(reply, nowMilliseconds: 0) }
    }
    return step
  }

  /// Events that do not belong to the step give an error, not a crash.
  @Test(arguments: [
    "CREATE x", "GET ID", "SET ID x", "TOUCH ID", "REGENERATE ID", "DESTROY ID", "BIND ID NONE",
    "LIST u", "LOGOUTALL u", "ATTACH u k", "LOGIN u OK", "STATS ACTIVE", "STATS DURATION", "SWEEP",
    "HELP",
  ])
  func unexpectedEvents(line: String) {
    let words = ("SESSION." + line).split(separator: " ").map {
      bytes($0 == "ID" ? Self.id : String($0))
    }
    var random = SeededGenerator(seed: 1)
    guard
      case .operation(let operation) = SessionOperation.parse(
        words, SessionContext(SessionConfiguration()), random: &random)
    else {
      Issue.record("refused")
      return
    }
    for reply in [RESPValue.integer(1), .null, .array([]), .array([.text("LATER")]), .text("OK")] {
      var fresh = operation
      _ = fresh.start(nowMilliseconds: 0)
      #expect(Self.receive(reply, &fresh) == .unexpected)
    }
    var fresh = operation
    _ = fresh.start(nowMilliseconds: 0)
    #expect(
      Self.receive(.error("OOM no. script: 12ab, on @user_script:3."), &fresh)
        == .reply(.error("OOM no.")))
  }

  /// While no replica has confirmed the end: a driver must hear of a login beside its request.
  @Test func revokedSessionReturnsReasonButNoData() throws {
    func parse(_ line: String) throws -> SessionOperation {
      var random = SeededGenerator(seed: 1)
      let words = "SESSION.GET \(Self.id) \(line)".split(separator: " ").map { bytes(String($0)) }
      guard
        case .operation(var operation) = SessionOperation.parse(
          words, SessionContext(SessionConfiguration()), random: &random)
      else { throw LabError.failed("refused") }
      _ = operation.start(nowMilliseconds: 0)
      _ = operation.received(.array([.null]), nowMilliseconds: 0)
      return operation
    }
    var plain = try parse("")
    #expect(plain.markRevoked() == .value(.null))
    for (answer, says) in [
      (["OK", "data"], "NOSESSION logout"), (["NONE", "regenerated"], "NOSESSION regenerated"),
      (["MOVED", "sealed"], "NOSESSION regenerated"),
    ] {
      var asking = try parse("FULL REASON")
      #expect(asking.markRevoked() == nil)
      let step = asking.received(.array(answer.map { .text($0) }), nowMilliseconds: 0)
      guard case .reply(.error(let text)) = step else {
        Issue.record("\(step)")
        continue
      }
      #expect(text.hasPrefix(says))
    }
  }

  @Test func repliesInBothVersions() {
    func written(_ reply: SessionReply, _ version: RESPVersion) -> String {
      var out: [UInt8] = []
      reply.write(into: &out, version)
      return text(out)
    }
    let fields: [SessionReply.Field] = [.init("a", .integer(1)), .init("b", .null)]
    #expect(written(.fields(fields), .two) == "*2\r\n:1\r\n$-1\r\n")
    #expect(written(.fields(fields), .three) == "%2\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n_\r\n")
    #expect(
      written(.rows(cursor: "0", [fields]), .two) == "*2\r\n$1\r\n0\r\n*1\r\n*2\r\n:1\r\n$-1\r\n")
    #expect(
      written(.rows(cursor: "0", []), .three)
        == "%2\r\n$6\r\ncursor\r\n$1\r\n0\r\n$4\r\nrows\r\n*0\r\n")
    #expect(written(.error("NOSESSION x"), .two) == "-NOSESSION x\r\n")
    #expect(written(.map([("k", .integer(2))]), .two) == "*2\r\n$1\r\nk\r\n:2\r\n")
    #expect(written(.value(.text("x")), .three) == "$1\r\nx\r\n")
  }
}
