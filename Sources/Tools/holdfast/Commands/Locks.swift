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
      [
        row.text("lock"), row.isNull("pid") ? "another host" : row.text("pid"), row.text("uid"),
        row.duration("ttl"), row.text("waiters"),
      ]
    }
    guard !rows.isEmpty else { return "No client on this host holds or waits for a lock.\n" }
    return Drawing.forOutput.table([["LOCK", "HOLDER PID", "UID", "EXPIRES IN", "WAITERS"]] + rows)
  }
}
