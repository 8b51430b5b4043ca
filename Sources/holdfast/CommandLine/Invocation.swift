// SPDX-License-Identifier: Apache-2.0
import Wording

/// A command line: the command that its first words name, and the words that are left for it.
struct Invocation {
  private var path: [any Command.Type] = [Holdfast.self]
  private var rest: [String]

  init(_ words: [String]) {
    rest = words
    while let below = type.subcommands.first(where: { $0.name == rest.first }) {
      path.append(below)
      rest.removeFirst()
    }
  }

  private var type: any Command.Type { path[path.count - 1] }

  /// As it is typed: `holdfast sessions list`.
  var name: String { path.map { $0.name }.joined(separator: " ") }

  /// What may follow, each with its help, for the completions of shells.
  var offers: [(word: String, help: String)] {
    type.subcommands.map { ($0.name, $0.manual.abstract) }
      + type.init().parameters.filter { !$0.parameter.form.isArgument }
      .map { ("--\($0.name)", $0.parameter.help) } + [("--help", "What this command does.")]
  }

  /// The command, with what the words give it. Ends the program where they ask for help.
  func parse() throws -> any Command {
    let command = type.init()
    let parameters = command.parameters
    let options = rest.prefix { $0 != "--" }
    let isHelpDue =
      options.contains("-h") || options.contains("--help")
      || rest.isEmpty && !type.subcommands.isEmpty
    // The help of the command above would hide a misspelt name.
    if let word = rest.first, !word.hasPrefix("-"), !type.subcommands.isEmpty {
      throw unknown("command", word, among: type.subcommands.map { $0.name })
    }
    if !isHelpDue { try refuseUnknown(options) }
    try Self.fill(parameters, with: argp(parameters).parse(isHelpDue ? ["--help"] : rest))
    try command.validate()
    return command
  }

  /// argp would take the beginning of an option for all of it: `--e` must not log everybody out.
  private func refuseUnknown(_ words: ArraySlice<String>) throws {
    let known = offers.map(\.word).filter { $0.hasPrefix("--") } + ["--usage"]
    for word in words where word.hasPrefix("--") {
      let option = String(word.prefix { $0 != "=" })
      if !known.contains(option) { throw unknown("option", option, among: known) }
    }
  }

  /// A word that is like no name is not repeated: it may be a session's id.
  private func unknown(_ kind: String, _ word: String, among names: [String]) -> UsageError {
    guard let near = Nearest.candidate(to: word, among: names) else {
      return UsageError("there is no such \(kind); there are \(names.joined(separator: ", "))")
    }
    return UsageError("there is no \(kind) '\(word)'; did you mean '\(name) \(near)'?")
  }

  private static func fill(_ parameters: [NamedParameter], with given: Argp.Given) throws {
    var arguments = parameters.filter { $0.parameter.form.isArgument }[...]
    for (option, word) in given {
      let named = option == nil ? arguments.popFirst() : parameters.first { $0.name == option }
      guard let (name, parameter) = named else { throw UsageError("too many arguments") }
      do { try parameter.read(word) } catch {
        throw UsageError("\(option == nil ? name.uppercased() : "--\(name)") \(error.text)")
      }
    }
    if let missing = arguments.first, missing.parameter.form == .argument(isRequired: true) {
      throw UsageError("\(missing.name.uppercased()) is missing")
    }
  }

  private func argp(_ parameters: [NamedParameter]) -> Argp {
    let manual = type.manual
    var usage = manual.groups.isEmpty ? [] : ["COMMAND"]
    var words: [Argp.Entry] = manual.groups.flatMap { group in
      [.title(group.title)] + group.commands.map { .word($0.name, help: $0.manual.abstract) }
    }
    var options: [Argp.Entry] = manual.groups.isEmpty ? [.title("Options")] : []
    for (name, parameter) in parameters {
      switch parameter.form {
      case .flag: options.append(.option(name, valueName: nil, help: parameter.help))
      case .option(let value): options.append(.option(name, valueName: value, help: parameter.help))
      case .argument(let isRequired):
        usage.append(isRequired ? name.uppercased() : "[\(name.uppercased())]")
        words.append(.word(name.uppercased(), help: parameter.help))
      }
    }
    return Argp(
      name: name, usage: usage.joined(separator: " "), abstract: manual.abstract,
      discussion: manual.discussion, entries: words + options)
  }
}

extension ParameterForm {
  fileprivate var isArgument: Bool { if case .argument = self { true } else { false } }
}
