// SPDX-License-Identifier: Apache-2.0
import Platform
import RESP

/// A host's copy of what was installed on it. It distinguishes changes in the generated directory
/// from edits by the servers and the operator.
struct InstallRecord {
  static let root = "/var/lib/holdfast-install"
  private static let unfinishedMark = "/unfinished"

  private let directory: String
  private let originals: String

  init(of bundle: HostBundle, from source: String) {
    directory = "\(Self.root)/\(bundle.host == nil ? "app" : "server")"
    originals = "\(source)/\(LegacyDirectory.originals)"
  }

  /// The records of completed installations in a copy of ``root``.
  static func finished(in root: String) -> [String] {
    Directory.names(in: root).map { "\(root)/\($0)" }.filter {
      FileTree.exists("\($0)/\(Manifest.fileName)") && !FileTree.exists($0 + unfinishedMark)
    }
  }

  private var unfinishedPath: String { directory + Self.unfinishedMark }

  /// Whether a first installation was interrupted before any server could start.
  var isUnfinished: Bool { FileTree.exists(unfinishedPath) }

  func begin() throws(SetupError) {
    try FileTree.write("", to: unfinishedPath)
    try FileTree.remove("\(directory)/etc")
  }

  func finish() throws(SetupError) { try FileTree.remove(unfinishedPath) }

  /// The files that are in place, but that the services may not have loaded.
  var pending: Set<String> {
    Set(splitDirective((try? FileTree.read("\(directory)/pending")) ?? ""))
  }

  func save(pending: Set<String>) throws(SetupError) {
    try save(pending.sorted().joined(separator: " "), as: "/pending")
  }

  func manifest() throws(SetupError) -> Manifest? {
    FileTree.exists("\(directory)/\(Manifest.fileName)") ? try Manifest(directory: directory) : nil
  }

  func save(_ manifest: Manifest, stage: PasswordStage) throws(SetupError) {
    var copy = manifest
    copy.stage = stage
    try save(copy.text, as: "/\(Manifest.fileName)")
  }

  /// Where the installed version of a file is.
  func location(of path: String) -> String? {
    [directory + path, originals + path].first(where: FileTree.exists)
  }

  func text(of path: String) throws(SetupError) -> String? {
    guard let location = location(of: path) else { return nil }
    return try FileTree.read(location)
  }

  func save(_ text: String, as path: String) throws(SetupError) {
    try FileTree.write(text, to: directory + path)
  }
}
