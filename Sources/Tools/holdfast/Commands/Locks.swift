// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Locks: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "List the locks that this host holds or waits for.")

  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let reply = try common.ask(["HOLDFAST.LOCKS"])
    format.print(reply, or: Self.text(reply))
  }

  static func text(_ reply: RESPValue) -> String {
    let rows = (reply.elements ?? []).map { Fields($0) }.map { row in
      let routes = (row["waiting-routes"].elements ?? []).compactMap(\.text)
      let waiting = routes.isEmpty ? "" : " (\(clean(routes.joined(separator: ", "))))"
      return [
        row.text("lock"), row.text("namespace"), row.text("user"),
        row.isNull("pid") ? "another host" : row.text("pid"), row.text("uid"), row.text("route"),
        row.duration("age"), row.duration("ttl"), row.text("waiters") + waiting,
      ]
    }
    guard !rows.isEmpty else { return "No client on this host holds or waits for a lock.\n" }
    let labels = [
      "LOCK", "NAMESPACE", "USER", "HOLDER PID", "UID", "ROUTE", "HELD FOR", "EXPIRES IN",
      "WAITERS",
    ]
    return Drawing.forOutput.table([labels] + rows)
  }
}
