// SPDX-License-Identifier: Apache-2.0
import Wording

extension Reader {
  private static let fileBytesMax = 1 << 20

  /// Reads the whole file, even after an error.
  mutating func read(file path: String) {
    do throws(Files.Failure) {
      let bytes = try Files.read(path, bytesMax: Self.fileBytesMax).bytes
      guard let text = FileText.decode(bytes), !text.utf8.contains(0) else {
        // This decoder marks each invalid byte with U+FFFD.
        let index = FileText.lines(String(decoding: bytes, as: UTF8.self)).firstIndex {
          $0.unicodeScalars.contains { $0 == "\0" || $0 == "\u{FFFD}" }
        }
        problems.append(
          .init(
            "\(path):\((index ?? 0) + 1): this line is not UTF-8 text (it may be Latin-1 or "
              + "Windows-1252); save the file as UTF-8"))
        return
      }
      read(yaml: text, path: path)
    } catch {
      problems.append(.init("\(path): cannot read the configuration: \(error.reason)"))
    }
  }

  mutating func read(yaml: String, path: String) {
    if let entries = Listing.entries(yaml) {
      for (name, value, line) in entries where !hasTooManyProblems {
        let source = Source.file(path: path, line: line)
        if let key = KeyTable.byPath[name] {
          apply(value, to: key, from: source)
        } else {
          problems.append(.init("\(source): unknown key \(name)\(Self.hint(for: name))", key: name))
        }
      }
      return
    }
    do throws(YAMLError) {
      guard let root = try YAMLReader.read(yaml) else { return }
      if case .mapping(let pairs) = root.content {
        walk(pairs, section: "", file: path)
      } else if !root.isNothing {
        let advice =
          root.text.flatMap(YAMLMistakes.explain) ?? "expected sections such as `sentinel:`"
        problems.append(.init("\(path):\(root.line): \(advice)"))
      }
    } catch {
      problems.append(.init("\(path):\(error.line): invalid YAML: \(error.problem)"))
    }
  }

  private mutating func walk(
    _ pairs: [(key: YAMLNode, value: YAMLNode)], section: String, file: String
  ) {
    var lines: [String: Int] = [:]
    var previousSection: String?
    for (name, value) in pairs where !hasTooManyProblems {
      let source = Source.file(path: file, line: name.line)
      guard let word = name.text else {
        problems.append(.init("\(source): a key must be a plain name"))
        continue
      }
      let path = section.isEmpty ? word : "\(section).\(word)"
      if let first = lines.updateValue(name.line, forKey: word) {
        let text = "duplicate key \(Self.name(word)), repeated on line \(name.line)"
        problems.append(.init("\(file):\(first): \(text); merge or remove one", key: path))
        continue
      }
      // A dot would make `redis.database:` look known at the top.
      let isDotted = word.contains(".")
      let homes =
        isDotted
        ? [] : SectionMistakes.paths(ofUnindented: word, in: section, after: previousSection)
      // `listen` is both a section and a key of `metrics`.
      let isKeyOfPrevious =
        value.text != nil && !value.isNothing && homes == previousSection.map { ["\($0).\(word)"] }
      if let key = KeyTable.byPath[path], !isDotted {
        if case .file(_, let line)? = sources[path] {
          complain(at: source, path, "is already set on line \(line); remove one of them")
        } else {
          read(value, of: key, at: source, file: file)
        }
      } else if KeyTable.sections.contains(path), !isDotted, !isKeyOfPrevious {
        previousSection = path
        if case .mapping(let inner) = value.content {
          walk(inner, section: path == KeyTable.advanced ? "" : path, file: file)
        } else if value.line > name.line, let mistake = value.text.flatMap(YAMLMistakes.explain) {
          complain(at: .file(path: file, line: value.line), path, mistake)
        } else if !value.isNothing {
          complain(at: source, path, SectionMistakes.valueGiven(to: path))
        }
      } else if let home = homes.first {
        let text = SectionMistakes.unindented(word, belongingAt: homes)
        problems.append(.init("\(source): \(text)", key: homes.count == 1 ? home : path))
      } else {
        let isMistyped =
          word.contains(":") || word.unicodeScalars.contains(where: FileText.isInvisible)
        let mistake = isMistyped ? YAMLMistakes.explain(word).map { "; \($0)" } : nil
        let hint =
          mistake
          ?? (isDotted
            ? "; in a file, nest keys in sections instead of using dots" : Self.hint(for: path))
        problems.append(.init("\(source): unknown key \(Self.name(path))\(hint)", key: path))
      }
    }
  }

  private mutating func read(_ value: YAMLNode, of key: Key, at source: Source, file: String) {
    switch value.content {
    case .scalar(let text, let isPlain):
      if isPlain, unset(key, ifMeantBy: text) { return }
      if value.isNothing {
        complain(at: source, key.path, "has no value; remove the key, or set it to \(key.allowed)")
      } else {
        let texts = Spelling.texts(of: text, key, isFromYAML: true)
        apply(Assignment(path: key.path, texts: texts, source: source))
      }
    case .sequence(let elements):
      let texts = elements.filter { !$0.isNothing }.compactMap(\.text)
      guard key.isList, texts.count == elements.count else {
        let what = key.isList ? "invalid list item" : "cannot be a list"
        // YAML parses `- sess:` as a key without a value.
        let isColon = elements.contains {
          if case .mapping(let pairs) = $0.content { pairs.count == 1 } else { false }
        }
        let isIPv6 = texts.contains { $0.contains("::") }
        let hint = key.isList && isColon || isIPv6 ? "; quote values that contain a colon" : ""
        return complain(at: source, key.path, "\(what); expected \(key.allowed)\(hint)")
      }
      var (parts, lines): ([String], [Int]) = ([], [])
      // No list is this long, and the first excess element is enough to report that.
      for element in elements.prefix(256) {
        guard case .scalar(let text, let isPlain) = element.content else { continue }
        let split = isPlain ? Spelling.split(text, key) : [text]
        parts += split
        lines += split.map { _ in element.line }
      }
      apply(Assignment(path: key.path, texts: parts, source: source, lines: lines))
    case .mapping:
      complain(at: source, key.path, "cannot contain keys; expected \(key.allowed)")
    }
  }

  /// A key as an error may show it.
  static func name(_ path: String) -> String {
    // What follows a mistyped separator is a value, and may be a secret.
    if let end = path.firstIndex(where: { ":= ".contains($0) }) {
      return name(String(path[..<end])) + "…"
    }
    let isPlain = path.utf8.count <= 80 && path.utf8.allSatisfy { 0x20 < $0 && $0 < 0x7f }
    return isPlain && !path.contains("@") ? path : shown(path)
  }
}
