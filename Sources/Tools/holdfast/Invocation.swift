// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Wording

/// Adapts a command line for swift-argument-parser, which does not accept options before the
/// command name, `help` after a command group, `-?` or `--usage`. Release a90a3d1 accepted them.
struct Invocation {
  private static let completionOption = "--generate-completion-script"

  private let arguments: [String]
  private var path: [any ParsableCommand.Type] = [Holdfast.self]
  private var rest: [String] = []
  private var unknownCommand: String?

  init(_ arguments: [String]) {
    self.arguments = arguments
    var words = arguments[...]
    while !subcommands.isEmpty, unknownCommand == nil, let word = words.popFirst() {
      if let subcommand = subcommands.first(where: { Self.names(of: $0).contains(word) }) {
        path.append(subcommand)
      } else if word.hasPrefix("-") {
        rest.append(word)
        if Common.optionNames.contains(word), let value = words.popFirst() { rest.append(value) }
      } else if word == "help" {
        rest.append("--help")
      } else {
        unknownCommand = word
      }
    }
    rest += words
    let options = rest.prefix { $0 != "--" }
    rest = options.flatMap(Self.respelled) + rest.dropFirst(options.count)
  }

  private static func respelled(_ word: String) -> [String] {
    if word == "-?" || word == "--usage" { return ["--help"] }
    // The parser would read the next argument as the value of `--option=`.
    let hasEmptyValue = word.hasPrefix("--") && word.hasSuffix("=") && word.count { $0 == "=" } == 1
    return hasEmptyValue ? [String(word.dropLast()), ""] : [word]
  }

  /// The command as the user types it, such as `holdfast sessions list`.
  var name: String { path.map { $0._commandName }.joined(separator: " ") }

  func parse() throws -> any ParsableCommand {
    if arguments.first?.hasPrefix(Self.completionOption) == true {
      guard arguments.count <= 2 else { throw ValidationError("Too many arguments.") }
      return try Holdfast.parseAsRoot(arguments)
    }
    if let unknownCommand { throw error(forUnknown: unknownCommand) }
    let asksForText = rest.contains {
      $0.hasPrefix("--help")
        || ["-h", "-help", "--version", "--experimental-dump-help"].contains($0)
    }
    guard subcommands.isEmpty || rest.isEmpty || asksForText else {
      throw ValidationError("Missing command. Choose one of: \(commandList).")
    }
    return try Holdfast.parseAsRoot(path.dropFirst().map { $0._commandName } + rest)
  }

  /// The message for a usage error, or nil for any other error.
  static func usageMessage(for error: any Error) -> String? {
    guard Holdfast.exitCode(for: error) == .validationFailure else { return nil }
    let message = Holdfast.message(for: error)
    // The parser quotes extra arguments, and one of them may be a session id.
    return message.contains("nexpected argument") ? "Too many arguments." : message
  }

  /// The output of `--complete`, which completion scripts saved from release a90a3d1 still call.
  var completions: [(word: String, help: String)] {
    let commands = subcommands.flatMap { command in
      Self.names(of: command).map { (word: $0, help: command.configuration.abstract) }
    }
    let help = Holdfast.helpMessage(for: path[path.count - 1], columns: 1000)
    let options = help.split(separator: "\n").filter { $0.hasPrefix("  -") }.compactMap { line in
      line.split(separator: " ").first { $0.hasPrefix("--") }.map { (word: String($0), help: "") }
    }
    return commands + options
  }

  private var subcommands: [any ParsableCommand.Type] {
    path[path.count - 1].configuration.subcommands
  }

  private var commandList: String { subcommands.map { $0._commandName }.joined(separator: ", ") }

  private static func names(of command: any ParsableCommand.Type) -> [String] {
    [command._commandName] + command.configuration.aliases
  }

  /// Quotes the word only if it resembles a command, because it may be a session id.
  private func error(forUnknown word: String) -> ValidationError {
    guard let near = Nearest.candidate(to: word, among: subcommands.flatMap(Self.names)) else {
      return ValidationError("Unknown command. Choose one of: \(commandList).")
    }
    return ValidationError("Unknown command '\(word)'. Did you mean '\(name) \(near)'?")
  }
}
