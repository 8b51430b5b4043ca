// SPDX-License-Identifier: Apache-2.0

import CYAML

/// One part of a YAML document, and where it begins.
struct YAMLNode {
  enum Content {
    /// A plain scalar has no quotes.
    case scalar(String, isPlain: Bool)
    case sequence([YAMLNode])
    case mapping([(key: YAMLNode, value: YAMLNode)])
  }

  let content: Content
  /// Counted from 1.
  let line: Int

  /// The text of a scalar.
  var text: String? {
    if case .scalar(let text, _) = content { text } else { nil }
  }

  /// Whether it is left out, `~` or `null`.
  var isNothing: Bool {
    guard case .scalar(let text, isPlain: true) = content else { return false }
    return ["", "~", "null", "Null", "NULL"].contains(text)
  }
}

/// Why a text is not a YAML document. It holds nothing of the text, which may have secrets.
struct YAMLError: Error, Equatable {
  let problem: String
  /// Counted from 1.
  let line: Int
}

/// Builds nodes from libyaml's events.
struct YAMLReader: ~Copyable {
  /// libyaml keeps pointers into it.
  private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
  private let text: UnsafeBufferPointer<UInt8>

  /// A file of settings has three levels.
  static let depthMax = 16

  /// The document's root; `nil` if the text is empty.
  static func read(_ text: String) throws(YAMLError) -> YAMLNode? {
    var text = text
    let result: Result<YAMLNode?, YAMLError> = text.withUTF8 { bytes in
      let reader = YAMLReader(bytes)
      return Result { () throws(YAMLError) in try reader.document() }
    }
    return try result.get()
  }

  private init(_ text: UnsafeBufferPointer<UInt8>) {
    self.text = text
    parser.initialize(to: yaml_parser_t())
    // This fails only when memory is exhausted.
    precondition(yaml_parser_initialize(parser) == 1, "no memory for libyaml")
    yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
    yaml_parser_set_input_string(parser, text.baseAddress, text.count)
  }

  deinit {
    yaml_parser_delete(parser)
    parser.deallocate()
  }

  private func document() throws(YAMLError) -> YAMLNode? {
    var root: YAMLNode?
    var anchors = YAMLAnchors()
    while true {
      var event = try next()
      defer { yaml_event_delete(&event) }
      switch event.type {
      case YAML_STREAM_END_EVENT: return root
      case YAML_STREAM_START_EVENT, YAML_DOCUMENT_END_EVENT: continue
      case YAML_DOCUMENT_START_EVENT:
        // A `---` at the end of a file starts an empty document.
        guard let node = try node(depth: 0, &anchors), !node.isNothing else { continue }
        guard root == nil else { fallthrough }
        root = node
      default:
        throw YAMLError(
          problem: "the file has more than one document; remove the extra ---",
          line: Self.line(event))
      }
    }
  }

  /// The next node; `nil` at the end of a sequence or mapping.
  private func node(depth: Int, _ anchors: inout YAMLAnchors) throws(YAMLError) -> YAMLNode? {
    var event = try next()
    defer { yaml_event_delete(&event) }
    let line = Self.line(event)
    guard depth < Self.depthMax else {
      throw YAMLError(problem: "nesting is too deep", line: line)
    }
    let name = Self.anchor(event)
    if event.type == YAML_ALIAS_EVENT {
      return try anchors.resolve(name ?? "", line: line, depth: depth)
    }
    let anchor = name.map { anchors.begin($0) }
    guard let content = try content(event, depth: depth, &anchors) else { return nil }
    let node = YAMLNode(content: content, line: line)
    if let anchor { anchors.finish(anchor, with: node) }
    return node
  }

  private func content(
    _ event: yaml_event_t, depth: Int, _ anchors: inout YAMLAnchors
  ) throws(YAMLError) -> YAMLNode.Content? {
    switch event.type {
    case YAML_SCALAR_EVENT:
      let scalar = event.data.scalar
      let bytes = UnsafeBufferPointer(start: scalar.value, count: scalar.length)
      let isPlain = scalar.style == YAML_PLAIN_SCALAR_STYLE
      return .scalar(String(decoding: bytes, as: UTF8.self), isPlain: isPlain)
    case YAML_SEQUENCE_START_EVENT:
      var elements: [YAMLNode] = []
      while let element = try node(depth: depth + 1, &anchors) { elements.append(element) }
      return .sequence(elements)
    case YAML_MAPPING_START_EVENT:
      var pairs: [(key: YAMLNode, value: YAMLNode)] = []
      while let key = try node(depth: depth + 1, &anchors),
        let value = try node(depth: depth + 1, &anchors)
      {
        pairs.append((key, value))
      }
      return .mapping(try Self.merged(pairs))
    default: return nil
    }
  }

  /// Resolves merge keys (`<<`). A mapping's own keys override merged ones, and an earlier merged
  /// mapping overrides a later one.
  private static func merged(
    _ pairs: [(key: YAMLNode, value: YAMLNode)]
  ) throws(YAMLError) -> [(key: YAMLNode, value: YAMLNode)] {
    var result = pairs.filter { $0.key.text != "<<" }
    var names = Set(result.compactMap { $0.key.text })
    for (key, value) in pairs where key.text == "<<" {
      var sources = [value]
      if case .sequence(let elements) = value.content { sources = elements }
      for source in sources {
        guard case .mapping(let inner) = source.content else {
          throw YAMLError(
            problem: "<< merges sections only; write `<<: *name` or `<<: [*first, *second]`",
            line: key.line)
        }
        result += inner.filter { !names.contains($0.key.text ?? "") }
        names.formUnion(inner.compactMap { $0.key.text })
      }
    }
    return result
  }

  /// The anchor that an event defines or, for an alias, refers to.
  private static func anchor(_ event: yaml_event_t) -> String? {
    let name: UnsafeMutablePointer<UInt8>? =
      switch event.type {
      case YAML_SCALAR_EVENT: event.data.scalar.anchor
      case YAML_SEQUENCE_START_EVENT: event.data.sequence_start.anchor
      case YAML_MAPPING_START_EVENT: event.data.mapping_start.anchor
      case YAML_ALIAS_EVENT: event.data.alias.anchor
      default: nil
      }
    return name.map { String(cString: $0) }
  }

  private func next() throws(YAMLError) -> yaml_event_t {
    var event = yaml_event_t()
    guard yaml_parser_parse(parser, &event) == 1 else { throw failure }
    return event
  }

  private var failure: YAMLError {
    let parser = parser.pointee
    let problem = parser.problem.map { String(cString: $0) } ?? "unknown syntax error"
    guard parser.error == YAML_READER_ERROR else {
      return YAMLMistakes.error(
        problem, line: parser.problem_mark.line,
        context: parser.context == nil ? nil : parser.context_mark.line,
        in: String(decoding: text, as: UTF8.self))
    }
    // A reader's error has an offset instead.
    let before = text.prefix(parser.problem_offset)
    return YAMLError(problem: problem, line: before.count { $0 == 0x0A } + 1)
  }

  private static func line(_ event: yaml_event_t) -> Int { event.start_mark.line + 1 }
}
