// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import RESP
import Wording

struct Sessions: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Inspect, revoke and maintain sessions.",
    discussion: """
      A session id is a secret, so it is read from standard input: other users of the host can see \
      command lines. A handle identifies one of a user's sessions and is not secret. A user is \
      named by the id that the app logs in with, which is often a primary key.

        holdfast sessions list alice
        holdfast sessions kill alice <handle>
        holdfast sessions logout alice --namespace shop
        holdfast sessions show < id-file
      """,
    subcommands: [
      List.self, Show.self, Kill.self, Logout.self, Stats.self, Sweep.self, Rekey.self,
      Upgrade.self,
    ])

  struct List: ParsableCommand {
    static let configuration = CommandConfiguration(abstract: "List a user's sessions.")

    @Argument(help: "The user name.") var user: String
    @OptionGroup var app: NamespaceOption
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func run() throws {
      let rows = try Self.rows(of: user, app, common)
      app.warnAboutOthers(common, foundNothing: rows.isEmpty)
      format.print(.array(rows), or: Self.text(rows.map { Fields($0) }, drawing: .forOutput))
    }

    static func rows(of user: String, _ app: NamespaceOption, _ common: Common) throws
      -> [RESPValue]
    {
      let connection = try common.connect(timeoutSeconds: Common.redisSeconds)
      var rows: [RESPValue] = []
      var cursor = "0"
      repeat {
        let page = Fields(
          try connection.ask(app.wrap(["SESSION.LIST", user, "CURSOR", cursor, "COUNT", "100"])))
        rows += page["rows"].elements ?? []
        cursor = page.text("cursor")
      } while cursor != "0" && rows.count < 100_000
      return rows
    }

    /// A table, or one block for each session if the table is too wide for the terminal.
    static func text(_ sessions: [Fields], drawing: Drawing) -> String {
      guard !sessions.isEmpty else { return "This user has no sessions.\n" }
      let labels = ["Handle", "Created", "Last seen", "Expires in", "IP", "Metadata"]
      let rows = [labels.map { $0.uppercased() }] + sessions.map(cells)
      let width = Drawing().table(rows).split(separator: "\n").map(\.count).max() ?? 0
      guard width > drawing.columns ?? .max else { return drawing.table(rows) }
      return rows.dropFirst().map { drawing.fields(Array(zip(labels, $0))) }.joined(separator: "\n")
    }

    /// An attached key has no `seen` time, and may have no `created` time.
    static func cells(_ row: Fields) -> [String] {
      let times = ["created", "seen"].map { row.isNull($0) ? "-" : timestamp(row.number($0)) }
      return [row.text("handle")] + times + [row.duration("ttl"), row.text("ip"), row.text("meta")]
    }
  }

  struct Show: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Show the session whose id is on standard input.",
      discussion:
        "Does not extend the session's lifetime. Exits with 1 if it does not exist, and says why if it has ended recently."
    )

    @Flag(help: "Also print the session's data.") var data = false
    @OptionGroup var app: NamespaceOption
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func run() throws {
      let reply = try read()
      let session = Fields(reply)
      let bytes: [UInt8]
      if case .bulk(let content) = session["data"] { bytes = content } else { bytes = [] }
      if format.json {
        let shown = ["version", "user", "ttl"].map { ($0, session[$0]) }
        let rest = data ? [("data", session["data"])] : [("bytes", RESPValue.count(bytes.count))]
        return put(RESPValue.fields(shown + rest).json() + "\n")
      }
      put(
        Drawing().fields([
          ("User", session.text("user")), ("Version", session.text("version")),
          ("Expires in", session.duration("ttl")), ("Data", size(bytes: Int64(bytes.count))),
        ]))
      if data { put(clean(String(decoding: bytes, as: UTF8.self)) + "\n") }
    }

    private func read() throws -> RESPValue {
      let words = app.wrap(["SESSION.GET", try readID(), "NOTOUCH", "REASON"])
      let prefix = "\(ErrorWord.noSession) "
      do {
        return try common.ask(words, timeoutSeconds: Common.redisSeconds)
      } catch let failure as Failure where failure.description.hasPrefix(prefix) {
        app.warnAboutOthers(common, foundNothing: true)
        throw Failure("No such session (\(failure.description.dropFirst(prefix.count))).")
      }
    }
  }

  struct Kill: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Revoke one session.",
      discussion: """
        Specify a user and a handle, or pass the session id on standard input. Exits with 1 if the \
        session does not exist.
        """)

    @Argument(help: "The user name.") var user: String?
    @Argument(help: "The handle that 'holdfast sessions list' shows.") var handle: String?
    @OptionGroup var app: NamespaceOption
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func run() throws {
      let words: [String]
      if let user, let handle {
        words = ["SESSION.KILL", user, handle]
      } else if user == nil {
        words = ["SESSION.DESTROY", try readID()]
      } else {
        throw ValidationError(
          "Specify both a user and a handle, or pass the session id on standard input.")
      }
      let reply = try common.ask(app.wrap(words), timeoutSeconds: Common.redisSeconds)
      if Fields(reply).number("count") == 0 { app.warnAboutOthers(common, foundNothing: true) }
      try printRevoked(reply, format)
    }
  }

  /// A confirmed revocation does not imply a replica: the master may have none.
  static func text(revoked count: Int64, isConfirmed: Bool) -> String {
    let result = count == 0 ? "No session found." : "Revoked \(counted(count, "session"))."
    guard isConfirmed else {
      return "\(result) The replicas have not confirmed the revocation yet.\n"
    }
    return count == 0 ? "\(result)\n" : "\(result) The revocation will survive a failover.\n"
  }
}

/// Reads a session id from standard input, without echoing it on a terminal.
private func readID() throws -> String {
  var former = termios()
  let isTerminal = isatty(STDIN_FILENO) == 1 && tcgetattr(STDIN_FILENO, &former) == 0
  if isTerminal {
    writeAll("Session id: ", to: STDERR_FILENO)
    var silent = former
    silent.c_lflag &= ~tcflag_t(ECHO)
    tcsetattr(STDIN_FILENO, TCSANOW, &silent)
  }
  defer {
    if isTerminal {
      tcsetattr(STDIN_FILENO, TCSANOW, &former)
      writeAll("\n", to: STDERR_FILENO)
    }
  }
  guard let line = readLine(), !line.isEmpty else {
    throw ValidationError("Expected a session id on standard input.")
  }
  return line
}

/// - Parameter isRemembered: Whether a remember-me cookie can log the devices in again.
func printRevoked(_ reply: RESPValue, _ format: JSONFlag, isRemembered: Bool = false) throws {
  let count = Fields(reply).number("count")
  let isConfirmed = Fields(reply).text("state") == "confirmed"
  let text =
    isRemembered
    ? "Revoked \(counted(count, "session")), but the app's remember-me cookies can log the user in "
      + "again. To end those, call the driver's logout everywhere in the app, with its remember-me "
      + "hook if it needs one.\n"
    : Sessions.text(revoked: count, isConfirmed: isConfirmed)
  let fields: [(String, RESPValue)] = [
    ("ended", .integer(count)), ("confirmed", .boolean(isConfirmed)),
    ("remember-me", .boolean(isRemembered)),
  ]
  format.print(.fields(fields), or: text)
  if count == 0 || isRemembered { throw ExitCode.failure }
}
