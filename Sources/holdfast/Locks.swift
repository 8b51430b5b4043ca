// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Locks: Command {
  static let manual = Manual(
    abstract: "Locks that this host holds or waits for.")
  let common = Common()
  let format = JSONFlag()

  func run() throws {
    try common.show(["HOLDFAST.LOCKS"], format, Self.text)
  }

  static func text(_ answer: RESPValue) -> String {
    let rows = (answer.elements ?? []).map { Fields($0) }.map { row in
      [
        row.text("lock"), row.isNull("pid") ? "another host" : row.text("pid"), row.text("uid"),
        row.duration("ttl"), row.text("waiters"),
      ]
    }
    return Drawing.forOutput.table(
      [["lock", "pid", "uid", "ends in", "waiters"]] + rows, indent: "")
  }
}
