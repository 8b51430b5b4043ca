// SPDX-License-Identifier: Apache-2.0
import CArgp
import Glibc

/// glibc's parser of command lines, which also lays out `--help`.
///
/// swift-argument-parser, which the other programs use, needs Foundation: this program would be
/// 6 MB larger.
struct Argp {
  /// A line of `--help`.
  enum Entry {
    case title(String)
    /// A command or an argument: explained, and not parsed.
    case word(String, help: String)
    case option(String, valueName: String?, help: String)
  }

  /// The command's name, with those above it.
  let name: String
  /// What follows the options.
  let usage: String
  let abstract: String
  let discussion: String
  let entries: [Entry]

  /// What a command line gives, in its order: the name of an option, or nil for an argument.
  typealias Given = [(option: String?, word: String)]

  /// Keys below this one stand for short options, such as `-h`.
  private static let firstKey: Int32 = 256

  /// Ends the program where the words ask for help, and where they are wrong.
  func parse(_ words: [String]) -> Given {
    var texts: [UnsafeMutablePointer<CChar>?] = []
    defer { for text in texts { free(text) } }
    func keep(_ text: String) -> UnsafeMutablePointer<CChar>? {
      texts.append(strdup(text))
      return texts[texts.count - 1]
    }
    var vector = ([name] + words).map(keep) + [nil]
    var found: [(key: Int32, word: String)] = []
    Self.fitHelpToTerminal()
    options(keep).withUnsafeBufferPointer { options in
      var parser = argp()
      parser.options = options.baseAddress
      parser.args_doc = usage.isEmpty ? nil : UnsafePointer(keep(usage))
      parser.doc = UnsafePointer(
        keep(discussion.isEmpty ? abstract : "\(abstract)\u{B}\(discussion)"))
      parser.parser = { Argp.note($0, $1, $2) }
      withUnsafeMutablePointer(to: &found) {
        _ = argp_parse(&parser, Int32(words.count + 1), &vector, UInt32(ARGP_IN_ORDER), nil, $0)
      }
    }
    return found.map { key, word in
      guard key != ARGP_KEY_ARG, case .option(let name, _, _) = entries[Int(key - Self.firstKey)]
      else { return (nil, word) }
      return (name, word)
    }
  }

  private func options(_ keep: (String) -> UnsafeMutablePointer<CChar>?) -> [argp_option] {
    // Not `argp_option()`: in an array literal, optimized Swift 6.3 leaves its last field unset.
    let end = argp_option(name: nil, key: 0, arg: nil, flags: 0, doc: nil, group: 0)
    return entries.enumerated().map { index, entry in
      switch entry {
      case .title(let title):
        argp_option(name: nil, key: 0, arg: nil, flags: 0, doc: keep("\(title):"), group: 0)
      case .word(let word, let help):
        argp_option(
          name: keep(word), key: 0, arg: nil, flags: OPTION_DOC | OPTION_NO_USAGE, doc: keep(help),
          group: 0)
      case .option(let name, let valueName, let help):
        argp_option(
          name: keep(name), key: Self.firstKey + Int32(index), arg: valueName.flatMap(keep),
          flags: 0, doc: keep(help), group: 0)
      }
    } + [end]
  }

  /// What argp calls for each option and argument, and for steps of its own.
  private static func note(
    _ key: Int32, _ word: UnsafeMutablePointer<CChar>?, _ state: UnsafeMutablePointer<argp_state>?
  ) -> Int32 {
    // `ARGP_ERR_UNKNOWN` is this number; the keys of argp's own steps begin at `ARGP_KEY_END`.
    guard key == ARGP_KEY_ARG || (firstKey..<ARGP_KEY_END).contains(key) else { return E2BIG }
    state?.pointee.input.assumingMemoryBound(to: [(key: Int32, word: String)].self).pointee
      .append((key, word.map { String(cString: $0) } ?? ""))
    return 0
  }

  /// argp does not look at the terminal: it wraps at 79 columns, or where this variable says.
  private static func fitHelpToTerminal() {
    let columns = min(max(Terminal.output?.columns ?? 80, 45), 80)
    setenv("ARGP_HELP_FMT", "rmargin=\(columns - 1),long-opt-col=2,opt-doc-col=24", 0)
  }
}
