// SPDX-License-Identifier: Apache-2.0
import Proxy
import Wording

/// Checks the command names in `commands.allow` and `access.rules`.
enum CommandNames {
  static let all = CommandTable.standard.specs.map(\.name)

  static func subcommands(of name: String) -> [String] { all.filter { $0.hasPrefix(name + "|") } }

  /// The error for an unknown command, with a suggestion; nil if the command exists.
  static func problem(with name: String) -> String? {
    guard !all.contains(name) else { return nil }
    let hint =
      Nearest.candidate(to: name, among: all).map { "did you mean \($0)?" }
      ?? "expected a command name, such as FLUSHDB or CONFIG|SET"
    return "unknown command \(shown(name)); \(hint)"
  }

  /// Why listing a command in `commands.allow` has no effect; nil if it may have one.
  static func warning(aboutAllowing name: String) -> String? {
    if !subcommands(of: name).isEmpty {
      return "\(name) does not include its subcommands; list each one, as in CONFIG|SET"
    }
    guard case .forbidden? = CommandTable.standard.specs.first(where: { $0.name == name })?.route
    else { return nil }
    return
      "\(name) cannot be allowed through Holdfast; remove it from the list, and send the command "
      + "directly to Redis"
  }
}
