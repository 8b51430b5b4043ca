// SPDX-License-Identifier: Apache-2.0

/// A command that apps can send to Redis under the daemon's settings.
package struct AppCommand: Sendable, Equatable {
  /// The command and its subcommand, such as `SLOWLOG GET`.
  package let name: String
  /// The minimum number of arguments after the name.
  let argumentCount: Int
  /// The setting that asks for this command; nil if none does.
  let setting: String?

  package init(_ name: String, argumentCount: Int, setting: String?) {
    self.name = name
    self.argumentCount = argumentCount
    self.setting = setting
  }
}

extension DeploymentFacts {
  /// The permissions that apps need the daemon's user to have. Their trial commands include writes,
  /// so use them only with `ACL DRYRUN`.
  package var appPermissions: [Permission] {
    let subscribing: String = Doctor.subscriptionRule(in: kind)
    let channel = "_holdfast:doctor"
    return appCommands.map { command in
      switch command.name {
      case "PSUBSCRIBE": Permission(command.name, [channel + "*"], pattern: subscribing)
      case "PUBLISH":
        Permission(
          command.name, [channel, ""], pattern: kind == .cluster ? subscribing : Doctor.channelRules
        )
      default: Permission(command.name, [String](repeating: "0", count: command.argumentCount))
      }
    }
  }
}

// Whether the servers' ACL lets apps do what the daemon forwards. The findings are only advice,
// because an operator may deny what no app uses, and a warning changes doctor's exit code.
extension Doctor {
  static let appPermissionChecks: [Check] = [deniedSettings, deniedAppCommands]

  private static let namesShownMax: Int = 4

  private static let deniedSettings: Check = { facts in
    facts.reachableNodes.flatMap { node in
      facts.appCommands.compactMap { command -> Finding? in
        guard let setting = command.setting else { return nil }
        let rules: [String] = node.deniedToApps.filter { $0.permission.name == command.name }.rules
        guard !rules.isEmpty else { return nil }
        return Finding(
          .advice, "allowed-command-denied", node.address,
          "\(setting) needs \(command.name), which Holdfast's user is not allowed to run",
          "Apps get NOPERM. \(grant(rules, at: node)) \(saveUsers)")
      }
    }
  }

  /// The fix only adds rules, so it keeps the operator's own.
  private static let deniedAppCommands: Check = { facts in
    let configured: [String] = facts.appCommands.filter { $0.setting != nil }.map(\.name)
    return facts.reachableNodes.compactMap { node in
      let reported: [String] = configured + (node.missingPermissions ?? [])
      let denied: [DeniedPermission] = node.deniedToApps.filter {
        $0.rule != nil && !reported.contains($0.permission.name)
      }
      guard !denied.isEmpty else { return nil }
      let limited: [String] = denied.filter { $0.cause == .keyOrChannel }
        .map { "\($0.permission.name) on some channels" }
      let names: [String] = limited + denied.filter { $0.cause == .command }.map(\.permission.name)
      let rest: String =
        names.count > namesShownMax ? " and \(names.count - namesShownMax) more" : ""
      return Finding(
        .advice, "app-commands-denied", node.address,
        "apps get NOPERM for \(names.prefix(namesShownMax).joined(separator: ", "))\(rest)",
        "\(grant(denied.rules, at: node)) \(saveUsers)")
    }
  }

  /// Advice on what to grant if `ACL DRYRUN` is not available to find the missing permissions.
  static func uncheckedAppNeeds(_ facts: DeploymentFacts) -> String {
    let names: [String] = facts.appCommands.filter { $0.setting != nil }.map(\.name)
    let rules: String = Permission.rules(allowing: names).joined(separator: " ")
    return (names.isEmpty ? "" : "The settings need \(rules) as well. ")
      + "Without allchannels, add &PATTERN for each pattern that apps pass to PSUBSCRIBE."
  }
}
