// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Wording

struct Sessions: Command {
  static let manual = Manual(
    abstract: "Sessions of a user, or one of them.",
    discussion: """
      A session's id is a secret: it is read from standard input, never from the command line, which \
      every user of the host can see. Users' names and handles are not secret.

        holdfast sessions list alice
        holdfast sessions kill alice 3f9a…
        holdfast sessions logout alice
        holdfast sessions show < id-file
      """,
    groups: [
      CommandGroup(commands: [
        List.self, Show.self, Kill.self, Logout.self, Stats.self, Sweep.self, Rekey.self,
        Upgrade.self,
      ])
    ])

  struct List: Command {
    static let manual = Manual(abstract: "A user's sessions.")
    let common = Common()
    let format = JSONFlag()
    @Argument(help: "The user.") var user: String

    func run() throws {
      let connection = try common.connect(timeoutSeconds: Common.redisSeconds)
      var rows: [RESPValue] = []
      var cursor = "0"
      repeat {
        let page = Fields(
          try connection.ask(["SESSION.LIST", user, "CURSOR", cursor, "COUNT", "100"]))
        rows += page["rows"].elements ?? []
        cursor = page.text("cursor")
      } while cursor != "0" && rows.count < 100_000
      if format.json { return put(RESPValue.array(rows).json() + "\n") }
      let table = rows.map { Self.cells(Fields($0)) }
      show(
        Drawing.forOutput.table(
          [["handle", "created", "seen", "ends in", "ip", "meta"]] + table, indent: ""))
    }

    /// An attached key has no `seen` time, and may have no `created` time.
    static func cells(_ row: Fields) -> [String] {
      let times = ["created", "seen"].map { row.isNull($0) ? "-" : EventLine.time(row.number($0)) }
      return [row.text("handle")] + times + [row.duration("ttl"), row.text("ip"), row.text("meta")]
    }
  }

  struct Show: Command {
    static let manual = Manual(
      abstract: "One session, whose id is read from standard input; its expiry does not move.")
    let common = Common()
    let format = JSONFlag()
    @Flag(help: "Print its data too.") var data = false

    func run() throws {
      let answer = try common.ask(
        ["SESSION.GET", try readID(), "NOTOUCH"], timeoutSeconds: Common.redisSeconds)
      guard answer != .null else { throw fail("there is no such session", 1) }
      let session = Fields(answer)
      let bytes: [UInt8]
      if case .bulk(let content) = session["data"] { bytes = content } else { bytes = [] }
      if format.json {
        let shown = ["version", "user", "ttl"].map { ($0, session[$0]) }
        let rest = data ? [("data", session["data"])] : [("bytes", RESPValue.count(bytes.count))]
        return put(RESPValue.fields(shown + rest).json() + "\n")
      }
      put("user     \(session.text("user"))\nversion  \(session.text("version"))\n")
      put("ends in  \(session.duration("ttl"))\n")
      put("data     \(size(bytes: Int64(bytes.count)))\n")
      if data { put(clean(String(decoding: bytes, as: UTF8.self)) + "\n") }
    }
  }

  struct Kill: Command {
    static let manual = Manual(
      abstract: "Ends one session: by user and handle, or by the id on standard input.")
    let common = Common()
    let format = JSONFlag()
    @Argument(help: "The user.") var user: String?
    @Argument(help: "The handle, as `sessions list` shows it.") var handle: String?

    func run() throws {
      let words: [String]
      if let user, let handle {
        words = ["SESSION.KILL", user, handle]
      } else if user == nil {
        words = ["SESSION.DESTROY", try readID()]
      } else {
        throw UsageError("give user and handle, or neither and the id on standard input")
      }
      try tellEnded(try common.ask(words, timeoutSeconds: Common.redisSeconds), format)
    }
  }

  struct Logout: Command {
    static let manual = Manual(
      abstract: "Ends all sessions of a user, or those of all users.")
    let common = Common()
    let format = JSONFlag()
    @Argument(help: "The user.") var user: String?
    @Flag(help: "Of all users, as after a leak of cookies.") var everybody = false

    func validate() throws {
      if everybody == (user != nil) { throw UsageError("give a user or --everybody") }
      // To the daemon this name means everybody: a script may pass on what a user has typed.
      if user == "*" { throw UsageError("* is no user: for all users give --everybody") }
    }

    func run() throws {
      let words = ["SESSION.LOGOUTALL", user ?? "*"]
      try tellEnded(
        try common.ask(words, timeoutSeconds: everybody ? 600 : Common.redisSeconds), format)
    }
  }

  struct Stats: Command {
    static let manual = Manual(
      abstract: "How many sessions live, how long they last, who logged in.",
      discussion: "Without options: the active ones and a sample of their durations.")
    let common = Common()
    let format = JSONFlag()
    @Option("DAY", help: "Logins from this day on, as 2026-01-31.") var from: String?
    @Option("DAY", help: "Logins up to this day; the first by default.") var to: String?
    @Option(
      "DAY",
      help: "Users and addresses with most failed logins of this day, as 2026-01-31 (UTC).")
    var failed: String?
    @Option("USER", help: "Of this user.") var user: String?

    func validate() throws {
      if failed != nil, from != nil || to != nil || user != nil {
        throw UsageError("--failed cannot be combined with --from, --to or --user")
      }
    }

    /// The arguments of each `SESSION.STATS` command to send.
    var queries: [[String]] {
      if let from { return [["LOGINS", from, to ?? from]] }
      if let failed { return [["FAILURES", failed]] }
      if let user { return [["USER", user]] }
      return [["ACTIVE"], ["DURATION"]]
    }

    /// Names an option that has no effect. Existing scripts pass these, so they are not errors.
    var warning: String? {
      if from != nil, user != nil { return "--user is ignored with --from; counting all users" }
      if from == nil, to != nil { return "--to is ignored without --from" }
      return nil
    }

    func run() throws {
      if let warning { warn(warning) }
      let answers = try queries.map { words in
        (words[0].lowercased(), try common.ask(["SESSION.STATS"] + words, timeoutSeconds: 120))
      }
      format.show(figures: answers)
    }
  }

  struct Sweep: Command {
    static let manual = Manual(
      abstract: "Counts session keys without a time to live; gives them one, or deletes them.",
      discussion: "Without an option nothing is changed: it only counts.")
    let common = Common()
    let format = JSONFlag()
    @Flag(help: "Give them the idle time.") var repair = false
    @Flag(help: "Delete them.") var remove = false
    @Option("PATTERN", help: "Keys of this pattern instead of sessions', as drivers write them.")
    var pattern: String?
    @Option("NUMBER", help: "The database of these keys, where it is not that of sessions.")
    var database: Int?
    @Option("COUNT", help: "Keys looked at in a second.") var rate: Int?

    func validate() throws {
      if repair, remove { throw UsageError("give --repair or --remove, not both") }
      if database != nil, pattern == nil { throw UsageError("--database needs --pattern") }
    }

    func run() throws {
      var words = ["SESSION.SWEEP"]
      if remove { words.append("REMOVE") } else if !repair { words.append("DRYRUN") }
      if let pattern { words += ["PATTERN", pattern] }
      if let database { words += ["DB", "\(database)"] }
      if let rate { words += ["RATE", "\(rate)"] }
      format.show(figures: try walk(words, common))
    }
  }

  struct Upgrade: Command {
    static let manual = Manual(
      abstract: "Gives the keys that earlier versions have written their present names.",
      discussion: """
        Run it after the last host is upgraded: an earlier daemon finds no session afterwards, and its \
        logouts end none. Run it again where it was cut short. Nobody is logged out, but for users whose \
        names stand in braces.
        """)
    let common = Common()
    let format = JSONFlag()
    @Flag(help: "No earlier daemon runs any more, on any host.") var yes = false
    @Option("COUNT", help: "Keys looked at in a second.") var rate: Int?

    func validate() throws {
      guard !yes else { return }
      throw UsageError("this cannot be undone: give --yes once every host runs this version")
    }

    func run() throws {
      let words = ["SESSION.SWEEP", "UPGRADE"] + (rate.map { ["RATE", "\($0)"] } ?? [])
      let answer = try common.ask(words, timeoutSeconds: 86_400)
      let moved = Fields(answer).number("moved")
      put(format.json ? answer.json() + "\n" : "\(moved) keys moved; the upgrade is complete\n")
    }
  }

  struct Rekey: Command {
    static let manual = Manual(
      abstract: "Writes sessions' data anew that the present encryption key has not written.",
      discussion: """
        After it no session needs a former key of sessions.encryptionKeyFiles any more; keep that key \
        while any data are unreadable. Exit status 1 where some are.
        """)
    let common = Common()
    let format = JSONFlag()
    @Option("COUNT", help: "Keys looked at in a second.") var rate: Int?

    private static let walksMax = 5

    @Flag(
      help:
        "Write them unencrypted: no key may write any more (see Sources/Documentation/guides/rotation.md)."
    )
    var plain = false

    func run() throws {
      let words =
        ["SESSION.SWEEP", "REKEY"] + (plain ? ["PLAIN"] : [])
        + (rate.map { ["RATE", "\($0)"] } ?? [])
      var total: Int64 = 0
      var last: [String: RESPValue] = [:]
      // A walk may miss a session that gets another id meanwhile: only one that finds nothing is
      // the last.
      for _ in 0..<Self.walksMax {
        last = Dictionary(try walk(words, common), uniquingKeysWith: { first, _ in first })
        let rewritten = last["rewritten"]?.integerValue ?? 0
        total = total.addingClamped(rewritten)
        if rewritten == 0 { break }
      }
      let unreadable = last["unreadable"]?.integerValue ?? 0
      let fields = [
        ("sessions", last["scanned"] ?? .null), ("rewritten", .integer(total)),
        ("unreadable", .integer(unreadable)),
      ]
      format.show(figures: fields)
      if last["rewritten"] != .integer(0) {
        throw fail("other hosts still write with another key: reload their settings first", 1)
      }
      guard unreadable > 0 else { return }
      throw fail(
        "\(unreadable) are no sessions, or need a key that sessions.encryptionKeyFiles does not name: "
          + "put it back", 1)
    }
  }
}

/// Has the daemon walk over all keys, a few seconds a request, and shows the progress on a
/// terminal. Returns the sums of all parts.
private func walk(_ words: [String], _ common: Common) throws -> [(String, RESPValue)] {
  var sums: [(String, RESPValue)] = []
  var cursor = "0"
  var master = try generation(common)
  while true {
    let part = try common.ask(words + ["FOR", "3", "CURSOR", cursor], timeoutSeconds: 600)
    guard case .map(let pairs) = part else { throw fail("an answer that is not understood", 1) }
    let now = try generation(common)
    guard now == master else {
      // A cursor is valid on its own master only: the walk begins again.
      (sums, cursor, master) = ([], "0", now)
      continue
    }
    for pair in pairs {
      let name = pair.key.text ?? ""
      if name == "cursor" {
        cursor = pair.value.text ?? "0"
      } else if let place = sums.firstIndex(where: { $0.0 == name }) {
        sums[place].1 = sum(sums[place].1, pair.value)
      } else {
        sums.append((name, pair.value))
      }
    }
    if isatty(STDERR_FILENO) == 1 {
      let line = sums.compactMap { name, value in value.integerValue.map { "\(name) \($0)" } }
      let text = "\r\u{1b}[K" + (cursor == "0" ? "" : line.joined(separator: ", "))
      _ = Array(text.utf8).withUnsafeBytes { write(STDERR_FILENO, $0.baseAddress, $0.count) }
    }
    if cursor == "0" { return sums }
  }
}

/// The line of `INFO` with the generation, which rises with each master.
private func generation(_ common: Common) throws -> String? {
  let info = try common.ask(["INFO", "HOLDFAST"]).text ?? ""
  return info.split(whereSeparator: \.isNewline).first { $0.hasPrefix("holdfast_generation:") }
    .map(String.init)
}

private func sum(_ left: RESPValue, _ right: RESPValue) -> RESPValue {
  if let one = left.integerValue, let other = right.integerValue {
    return .integer(one.addingClamped(other))
  }
  return .array(Array(((left.elements ?? []) + (right.elements ?? [])).prefix(20)))
}

/// Reads a session's id from standard input; a terminal does not show it.
private func readID() throws -> String {
  var former = termios()
  let isTerminal = isatty(STDIN_FILENO) == 1 && tcgetattr(STDIN_FILENO, &former) == 0
  if isTerminal {
    put("id: ")
    var silent = former
    silent.c_lflag &= ~tcflag_t(ECHO)
    tcsetattr(STDIN_FILENO, TCSANOW, &silent)
  }
  defer {
    if isTerminal {
      tcsetattr(STDIN_FILENO, TCSANOW, &former)
      put("\n")
    }
  }
  guard let line = readLine(), !line.isEmpty else { throw UsageError("no id on standard input") }
  return line
}

private func tellEnded(_ answer: RESPValue, _ format: JSONFlag) throws {
  let count = Fields(answer).number("count")
  let isConfirmed = Fields(answer).text("state") == "confirmed"
  let fields = [("ended", RESPValue.integer(count)), ("confirmed", .boolean(isConfirmed))]
  let text = Sessions.text(ended: count, isConfirmed: isConfirmed)
  put(format.json ? RESPValue.fields(fields).json() + "\n" : text)
  if count == 0 { throw ExitCode(1) }
}

extension Sessions {
  /// `isConfirmed` names no replica: it holds too where the master has none.
  static func text(ended count: Int64, isConfirmed: Bool) -> String {
    let what = count == 0 ? "no session was found" : "\(count) ended"
    guard isConfirmed else { return "\(what); not confirmed by a replica yet\n" }
    return count == 0 ? "\(what)\n" : "\(what); a failover does not undo that\n"
  }
}

extension JSONFlag {
  fileprivate func show(figures: [(String, RESPValue)]) {
    let value = RESPValue.fields(figures)
    if json { put(value.json() + "\n") } else { holdfast.show(Drawing.outline(value)) }
  }
}
