// SPDX-License-Identifier: Apache-2.0

/// How a unit starts Redis, as far as that matters to the guard.
package struct ServerCommand {
  /// The directives that the guard reads from the file, or writes to it.
  private static let fileOnly: Set<String> = [
    "appenddirname", "appendfilename", "appendonly", "bind", "cluster-config-file",
    "cluster-enabled", "dbfilename", "dir", "include", "port", "replica-announce-ip",
    "replica-announce-port", "replica-priority", "replicaof", "save", "slaveof", "tls-port",
  ]

  private let directives: [String]
  private let mustNotify: Bool

  /// - Parameter expansions: The values of the variables on the command line.
  package init(directives: [String], expansions: [String], mustNotify: Bool) {
    let words = expansions.flatMap { $0.split(whereSeparator: \.isWhitespace) }.map { String($0) }
    self.directives = directives + Self.directives(in: words)
    self.mustNotify = mustNotify
  }

  static func directives(in arguments: [String]) -> [String] {
    arguments.filter { $0.hasPrefix("--") }.map { $0.dropFirst(2).lowercased() }
      .filter { fileOnly.contains($0) || $0 == "supervised" }
  }

  func problems(with node: NodeFile) -> [String] {
    let hidden: [String] = directives.filter { Self.fileOnly.contains($0) }.map {
      "The guard cannot see --\($0) on Redis' command line. Move it to \(node.path)."
    }
    let isInFile = ["auto", "systemd"].contains(node["supervised"]?.lowercased())
    guard mustNotify, !isInFile, !directives.contains("supervised") else { return hidden }
    return hidden + ["The unit would never become ready. Add 'supervised auto' to \(node.path)."]
  }
}
