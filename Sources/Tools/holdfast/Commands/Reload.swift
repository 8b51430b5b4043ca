// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Reload: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Reload the configuration and show what changed.",
    discussion: """
      Also lists the settings that need a restart, and the password and certificate files that \
      changed. If the configuration has an error, the daemon keeps its current settings and this \
      command exits with 1.
      """)

  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let reply = try common.ask(["HOLDFAST.RELOAD"], timeoutSeconds: 30)
    format.print(reply, or: Self.text(Fields(reply)))
  }

  static func text(_ reply: Fields) -> String {
    let lines = [
      ("changed", "Applied"), ("read-again", "Files reloaded"),
      ("needs-restart", "Not applied until 'systemctl restart holdfastd'"),
    ].compactMap { field, label -> String? in
      let names = reply[field].elements?.compactMap(\.text) ?? []
      return names.isEmpty ? nil : "\(label): \(clean(names.joined(separator: ", ")))\n"
    }
    return "Configuration reloaded\(lines.isEmpty ? "; nothing changed" : "").\n" + lines.joined()
  }
}
