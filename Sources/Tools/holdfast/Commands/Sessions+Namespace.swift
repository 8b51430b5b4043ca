// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

extension Sessions {
  struct NamespaceOption: ParsableArguments {
    @Option(help: ArgumentHelp("The app's session namespace.", valueName: "name"))
    var namespace: String?

    func wrap(_ command: [String]) -> [String] {
      namespace.map { ["SESSION.IN", $0] + command } ?? command
    }

    /// Says what a command did not cover, so that an operator does not mistake its result for that
    /// of all apps, or a mistyped name for an empty namespace.
    func warnAboutOthers(_ common: Common, foundNothing: Bool = false) {
      guard namespace == nil || foundNothing else { return }
      let reply = try? common.ask(["SESSION.STATS", "ACTIVE", "ALL"], timeoutSeconds: 2)
      let names = reply.flatMap { Fields($0)["namespaces"].dictionary?.keys.sorted() } ?? []
      guard namespace != nil || !names.isEmpty else { return }
      let inUse = names.isEmpty ? "none" : clean(names.joined(separator: ", "))
      let scope = namespace == nil ? "Without --namespace, this covers only unnamed sessions. " : ""
      warn("\(scope)Namespaces in use: \(inUse).")
    }
  }
}
