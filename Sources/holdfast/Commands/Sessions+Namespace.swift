// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

extension Sessions {
  struct NamespaceOption: ParsableArguments {
    @Option(
      help: ArgumentHelp(
        "The app's session namespace. Use NAME@UNIXTIME while the app has namespace_since.",
        valueName: "name"))
    var namespace: String?

    func wrap(_ command: [String]) -> [String] {
      namespace.map { ["SESSION.IN", $0] + command } ?? command
    }

    /// Names the namespaces that a command did not cover, so that an operator does not mistake its
    /// result for that of all apps. An older daemon has none.
    func warnAboutOthers(_ common: Common, foundNothing: Bool = false) {
      if foundNothing, let namespace, !namespace.contains("@") {
        warn(
          "If the app has namespace_since, add that Unix time: --namespace \(clean(namespace))@TIME."
        )
      }
      guard namespace == nil,
        let reply = try? common.ask(["SESSION.STATS", "ACTIVE", "ALL"], timeoutSeconds: 2),
        let names = Fields(reply)["namespaces"].dictionary?.keys.sorted(), !names.isEmpty
      else { return }
      warn(
        "This covers only sessions without a namespace. For an app that has one, add --namespace: "
          + clean(names.joined(separator: ", ")))
    }
  }
}
