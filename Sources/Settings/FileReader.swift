// SPDX-License-Identifier: Apache-2.0

extension Reader {
  private static let fileBytesMax = 1 << 20

  /// Reads the whole file, even after an error.
  mutating func read(file path: String) {
    do throws(Files.Failure) {
      let bytes = try Files.read(path, bytesMax: Self.fileBytesMax).bytes
      guard let text = String(validating: bytes, as: UTF8.self) else {
        throw Files.Failure("Is not UTF-8")
      }
      read(yaml: text, path: path)
    } catch {
      problems.append(.init("\(path): cannot read the configuration: \(error.reason)"))
    }
  }

  mutating func read(yaml: String, path: String) {
    do throws(YAMLError) {
      guard let root = try YAMLReader.read(yaml) else { return }
      if case .mapping(let pairs) = root.content {
        walk(pairs, section: "", file: path)
      } else if !root.isNothing {
        problems.append(.init("\(path):\(root.line): give sections such as `sentinel:`"))
      }
    } catch {
      problems.append(.init("\(path):\(error.line): not YAML: \(error.problem)"))
    }
  }

  private mutating func walk(
    _ pairs: [(key: YAMLNode, value: YAMLNode)], section: String, file: String
  ) {
    var lines: [String: Int] = [:]
    for (name, value) in pairs {
      let source = Source.file(path: file, line: name.line)
      guard let word = name.text else {
        problems.append(.init("\(source): a key must be a word"))
        continue
      }
      let path = section.isEmpty ? word : "\(section).\(word)"
      if let first = lines.updateValue(name.line, forKey: word) {
        let name = Self.name(word)
        problems.append(.init("\(file):\(first): given twice in this section: \(name)", key: path))
        continue
      }
      // A dot would make `redis.database:` look known at the top.
      let isDotted = word.contains(".")
      if let key = KeyTable.byPath[path], !isDotted {
        if case .file(_, let line)? = sources[path] {
          complain(at: source, path, "is also given in line \(line); leave one of them out")
        } else {
          read(value, of: key, at: source, file: file)
        }
      } else if KeyTable.sections.contains(path), !isDotted {
        if case .mapping(let inner) = value.content {
          walk(inner, section: path == KeyTable.advanced ? "" : path, file: file)
        } else if !value.isNothing {
          complain(at: source, path, "is a section: its keys stand indented below it")
        }
      } else {
        let hint = isDotted ? "; sections are nested, not dotted" : Self.hint(for: path)
        problems.append(.init("\(source): unknown key \(Self.name(path))\(hint)", key: path))
      }
    }
  }

  private mutating func read(_ value: YAMLNode, of key: Key, at source: Source, file: String) {
    switch value.content {
    case .scalar(let text, _):
      if value.isNothing {
        complain(at: source, key.path, "has no value; give \(key.allowed), or leave it out")
      } else {
        apply(Assignment(path: key.path, texts: Self.texts(of: text, key), source: source))
      }
    case .sequence(let elements):
      let texts = elements.filter { !$0.isNothing }.compactMap(\.text)
      guard key.isList, texts.count == elements.count else {
        let what = key.isList ? "a list with such elements" : "a list"
        // `- sess:` is no text, but a key without a value.
        let isColon = elements.contains {
          if case .mapping(let pairs) = $0.content { pairs.count == 1 } else { false }
        }
        let hint = key.isList && isColon ? "; a text with a colon wants quotes" : ""
        return complain(at: source, key.path, "\(what) is not allowed; give \(key.allowed)\(hint)")
      }
      apply(
        Assignment(path: key.path, texts: texts, source: source, lines: elements.map(\.line)))
    case .mapping:
      complain(at: source, key.path, "keys below it are not allowed; give \(key.allowed)")
    }
  }

  /// A key as an error may show it.
  private static func name(_ path: String) -> String {
    let isPlain = path.utf8.count <= 80 && path.utf8.allSatisfy { 0x20 < $0 && $0 < 0x7f }
    return isPlain && !path.contains("@") ? path : shown(path)
  }
}
