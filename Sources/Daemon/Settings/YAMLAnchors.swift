// SPDX-License-Identifier: Apache-2.0
import Wording

/// The anchors (`&name`) of a YAML document, and the limits on expanding aliases (`*name`).
///
/// Errors never include a name, because an unquoted secret that begins with `*` parses as an alias.
struct YAMLAnchors {
  /// The most that all aliases together may expand to, counting one per node and per byte of text.
  private static let expansionMax = 1 << 20

  /// A name refers to its latest definition.
  private var indexByName: [String: Int] = [:]
  /// Nil while the anchored node is still being read.
  private var nodes: [YAMLNode?] = []
  private var expansion = 0

  /// Declares an anchor whose node follows, and returns the index to pass to `finish`.
  mutating func begin(_ name: String) -> Int {
    indexByName[name] = nodes.count
    nodes.append(nil)
    return nodes.count - 1
  }

  mutating func finish(_ index: Int, with node: YAMLNode) { nodes[index] = node }

  /// Returns the node that an alias at this line and nesting depth refers to.
  mutating func resolve(_ name: String, line: Int, depth: Int) throws(YAMLError) -> YAMLNode {
    guard let index = indexByName[name] else {
      let names = indexByName.keys.sorted().prefix(64).filter { $0.utf8.count <= 64 }
      if let near = Nearest.candidate(to: String(name.prefix(64)), among: names),
        let index = indexByName[near], let node = nodes[index]
      {
        throw YAMLError(
          problem: "an alias has no anchor; check its spelling against the anchor on line "
            + "\(node.line)", line: line)
      }
      throw YAMLError(
        problem: "an alias has no anchor; define &name before *name, "
          + "or quote text that begins with *", line: line)
    }
    guard let node = nodes[index] else {
      throw YAMLError(
        problem: "an alias refers to a value that contains it; remove the cycle", line: line)
    }
    try charge(node, line: line, depth: depth)
    return YAMLNode(content: node.content, line: line)
  }

  /// Adds a node's expanded size to the total. Stopping at the limit also bounds this traversal.
  private mutating func charge(_ node: YAMLNode, line: Int, depth: Int) throws(YAMLError) {
    expansion += 1 + (node.text?.utf8.count ?? 0)
    guard expansion <= Self.expansionMax else {
      throw YAMLError(problem: "aliases expand to more than 1 MiB; use fewer aliases", line: line)
    }
    guard depth < YAMLReader.depthMax else {
      throw YAMLError(problem: "an alias is nested too deeply; use fewer levels", line: line)
    }
    switch node.content {
    case .scalar: break
    case .sequence(let elements):
      for element in elements { try charge(element, line: line, depth: depth + 1) }
    case .mapping(let pairs):
      for (key, value) in pairs {
        try charge(key, line: line, depth: depth + 1)
        try charge(value, line: line, depth: depth + 1)
      }
    }
  }
}
