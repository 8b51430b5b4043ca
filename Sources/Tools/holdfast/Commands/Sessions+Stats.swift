// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

extension Sessions {
  struct Stats: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Show session and login statistics.",
      discussion: """
        Without options, shows the number of active sessions and how long a sample of them has \
        been in use. Days are in UTC, written as 2026-01-31.
        """)

    @Option(help: ArgumentHelp("Count logins per day, starting on this day.", valueName: "day"))
    var from: String?
    @Option(help: ArgumentHelp("The last day to count. (default: --from)", valueName: "day"))
    var to: String?
    @Option(
      help: ArgumentHelp(
        "List the users and addresses with the most failed logins on this day.", valueName: "day"))
    var failed: String?
    @Option(help: "Show the statistics of one user.") var user: String?
    @OptionGroup var app: NamespaceOption
    @OptionGroup var format: JSONFlag
    @OptionGroup var common: Common

    func validate() throws {
      if failed != nil, from != nil || to != nil || user != nil {
        throw ValidationError("--failed cannot be combined with --from, --to or --user.")
      }
      if from != nil, user != nil {
        throw ValidationError("--from cannot be combined with --user.")
      }
      if from == nil, to != nil { throw ValidationError("--to needs --from.") }
    }

    /// The arguments of each `SESSION.STATS` command to send.
    var queries: [[String]] {
      if let from { return [["LOGINS", from, to ?? from]] }
      if let failed { return [["FAILURES", failed]] }
      if let user { return [["USER", user]] }
      return [["ACTIVE"], ["DURATION"]]
    }

    func run() throws {
      let replies = try format.withProgress("Collecting statistics") { progress in
        let connection = try common.connect(timeoutSeconds: 120, progress: progress)
        return RESPValue.fields(
          try queries.map {
            ($0[0].lowercased(), try connection.ask(app.wrap(["SESSION.STATS"] + $0)))
          })
      }
      app.warnAboutOthers(common)
      format.print(replies, or: Self.text(Fields(replies), drawing: .forOutput))
    }

    /// Formats the replies, which are keyed by the lowercased name of their query.
    static func text(_ replies: Fields, drawing: Drawing = Drawing()) -> String {
      if !replies.isNull("logins") {
        let rows = entries(replies["logins"]).map { day, counts in
          [day] + ["ok", "fail", "users"].map(Fields(counts).text)
        }
        return drawing.table([["DAY (UTC)", "LOGINS", "FAILED LOGINS", "USERS"]] + rows)
      }
      if !replies.isNull("failures") {
        let tables = [("users", "USER"), ("addresses", "ADDRESS")].compactMap {
          kind, heading -> String? in
          let rows = entries(Fields(replies["failures"])[kind])
            .map { [$0.0, "\($0.1.integerValue ?? 0)"] }
          return rows.isEmpty ? nil : drawing.table([[heading, "FAILED LOGINS"]] + rows)
        }
        return tables.isEmpty ? "No failed logins on that day.\n" : tables.joined(separator: "\n")
      }
      if !replies.isNull("user") {
        let user = Fields(replies["user"])
        return drawing.fields([
          ("Active sessions", user.text("sessions")),
          ("Last seen", user.isNull("seen") ? "-" : timestamp(user.number("seen"))),
          ("Logins today (UTC)", user.text("logins_ok_today")),
          ("Failed logins today", user.text("logins_fail_today")),
        ])
      }
      return drawing.fields(overview(Fields(replies["active"]), Fields(replies["duration"])))
    }

    private static func overview(_ active: Fields, _ sample: Fields) -> [(String, String)] {
      var lines = [("Active sessions", active.text("active"))]
      if !active.isNull("largest_user") {
        lines.append(("Most for one user", active.text("largest_user")))
      }
      guard sample.number("count") > 0 else { return lines }
      return lines + [
        ("Sessions sampled", sample.text("count")), ("Mean time in use", sample.duration("mean")),
        ("Median", sample.duration("p50")), ("95th percentile", sample.duration("p95")),
      ]
    }

    /// A map's entries in their original order.
    private static func entries(_ map: RESPValue) -> [(String, RESPValue)] {
      guard case .map(let pairs) = map else { return [] }
      return pairs.map { (clean($0.key.text ?? ""), $0.value) }
    }
  }
}
