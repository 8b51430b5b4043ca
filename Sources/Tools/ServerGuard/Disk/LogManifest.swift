// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import RESP

/// The list of a node's append-only files (`aof.c`, `aofLoadManifestFromFile`).
struct LogManifest {
  let path: String
  /// The paths in the order of loading. If the manifest is damaged, all files that may be parts.
  private(set) var parts: [String] = []
  private(set) var damage: FileDamage?

  init(directory: String, name: String) {
    path = "\(directory)/\(name).manifest"
    func candidates() -> [String] {
      Directory.names(in: directory).filter { $0.hasPrefix("\(name).") && $0 != "\(name).manifest" }
        .map { "\(directory)/\($0)" }
    }
    if access(path, F_OK) != 0, errno == ENOENT {
      // Redis would start empty, and overwrite the parts.
      guard DataFiles.byteCount(of: candidates()) > DataFiles.emptyBytesMax else { return }
      (parts, damage) = (candidates(), FileDamage(.cannotRead, path, "is missing"))
    } else if let names = (try? NodeFile.lines(of: path)).flatMap(Self.names) {
      parts = names.map { "\(directory)/\($0)" }
    } else {
      (parts, damage) = (candidates(), FileDamage(.cannotRead, path, "is unreadable or invalid"))
    }
  }

  /// Returns nil if Redis would reject the lines.
  private static func names(in lines: [Substring]) -> [String]? {
    var names: [String] = []
    for line in lines where line.first != "#" {
      let words = splitDirective(line)
      func value(_ key: String) -> String? { words.drop { $0 != key }.dropFirst().first }
      guard let name = value("file"), let type = value("type") else { return nil }
      if type != "h" { names.append(name) }
    }
    return lines.isEmpty ? nil : names
  }
}
