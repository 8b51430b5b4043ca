// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Reload: Command {
  static let manual = Manual(
    abstract: "Reads the settings again, and waits for the outcome.",
    discussion: """
      A file with an error changes nothing: it is said here and in the journal, with file, line and \
      key, and the exit status is 1. Keys that only a restart changes are named, and those whose files \
      of passwords or certificates have changed since the last reload.
      """)

  let common = Common()
  let format = JSONFlag()

  func run() throws {
    let value = try common.ask(["HOLDFAST.RELOAD"], timeoutSeconds: 30)
    if format.json { return put(value.json() + "\n") }
    let answer = Fields(value)
    func names(_ name: String) -> [String] { answer[name].elements?.compactMap(\.text) ?? [] }
    let changed = names("changed")
    let readAgain = names("read-again")
    if changed.isEmpty, readAgain.isEmpty { put("nothing changed\n") }
    if !changed.isEmpty { put("changed: \(changed.joined(separator: ", "))\n") }
    if !readAgain.isEmpty { put("read again: \(readAgain.joined(separator: ", "))\n") }
    let restart = names("needs-restart")
    if !restart.isEmpty {
      put("needs a restart (systemctl restart holdfastd): \(restart.joined(separator: ", "))\n")
    }
  }
}
