// SPDX-License-Identifier: Apache-2.0
import Wording

/// A command line: the command that its first words name, and the words that are left for it.
struct Invocation {
  private var path: [any Command.Type] = [Holdfast.self]
  private let words: [String]
  private var rest: [String] = []
  /// A word that stands where a command's name belongs, and is none.
  private var stray: String?

  /// Options may stand before the command's name, as in an alias that names the socket.
  init(_ words: [String]) {
    self.words = words
    var words = words[...]
    while !type.subcommands.isEmpty, stray == nil, let word = words.popFirst() {
      if let below = type.subcommands.first(where: { $0.name == word }) {
        path.append(below)
      } else if word.hasPrefix("-") {
        rest.append(word)
        if Common().parameters.takesValue(word), let value = words.popFirst() { rest.append(value) }
      } else if word == "help" {
        rest.append("--help")
      } else {
        stray = word
      }
    }
    rest += words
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
    if let script = try CompletionScript.requested(by: words) { return script }
    if let stray { throw unknown("command", stray, among: type.subcommands.map { $0.name }) }
    let command = type.init()
    let parameters = command.parameters
    // A command that gathers others has no options but those that ask for something else.
    let isGathering = !type.subcommands.isEmpty
    if !isGathering { try checkOptions(parameters) }
    let options = rest.prefix { $0 != "--" }
    if options.contains("--version") { return Version() }
    let isHelpDue = options.contains { ["-h", "-?", "--help"].contains($0) }
    let words = isHelpDue || isGathering && rest.isEmpty ? ["--help"] : rest
    if isGathering, words != ["--help"], words != ["--usage"] { throw UsageError.noCommand }
    try Self.fill(parameters, with: argp(parameters).parse(words))
    try command.validate()
    return command
  }

  /// Refuses what argp would guess at. It takes the beginning of an option for all of it, and `--e`
  /// must not log everybody out. It takes any next word for a value, also another option.
  private func checkOptions(_ parameters: [NamedParameter]) throws {
    let known = offers.map(\.word) + ["--usage", "--version"]
    for (word, next) in zip(rest.prefix { $0 != "--" }, rest.dropFirst() + [""])
    where word.hasPrefix("--") {
      let option = String(word.prefix { $0 != "=" })
      guard known.contains(option) else { throw unknown("option", option, among: known) }
      if parameters.takesValue(word), next.hasPrefix("-") {
        throw UsageError("\(word) needs a value; write one that begins with - as \(word)=VALUE")
      }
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
    var options: [Argp.Entry] = []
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
      discussion: manual.discussion,
      entries: words + (options.isEmpty ? [] : [.title("Options")] + options))
  }
}

extension ParameterForm {
  fileprivate var isArgument: Bool { if case .argument = self { true } else { false } }
}

extension [NamedParameter] {
  /// Whether a word is an option whose value is the next word.
  fileprivate func takesValue(_ word: String) -> Bool {
    contains { "--\($0.name)" == word && $0.parameter.form != .flag }
  }
}
