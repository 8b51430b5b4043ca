// SPDX-License-Identifier: Apache-2.0
import Glibc

extension NodeFile {
  /// A snapshot of a new node has about 90 bytes. A node that has replicated also saves its
  /// replication ID, which adds over 70 bytes.
  private static let emptyBytesMax = 128

  /// Whether the node should have saved its data but would start empty, as on a rebuilt host.
  ///
  /// False without persistence, because a restarted replica then has only the snapshot of its last
  /// full resync, which can be months old.
  var isDataMissing: Bool {
    let isAppendOnly = self["appendonly"]?.lowercased() == "yes"
    guard isAppendOnly || savesSnapshots else { return false }
    let names = isAppendOnly ? appendOnlyFiles : [self["dbfilename"] ?? "dump.rdb"]
    return names.map(size).reduce(0, +) <= Self.emptyBytesMax
  }

  /// The single file of Redis 6.2, which later versions also load, and the parts in the manifest.
  private var appendOnlyFiles: [String] {
    let name = self["appendfilename"] ?? "appendonly.aof"
    let directory = self["appenddirname"] ?? "appendonlydir"
    let manifest = (try? Self.lines(of: inDataDirectory("\(directory)/\(name).manifest"))) ?? []
    let parts: [String] = manifest.compactMap { line in
      Self.arguments(of: line).drop { $0 != "file" }.dropFirst().first
    }
    return [name] + parts.map { "\(directory)/\($0)" }
  }

  private func size(of name: String) -> Int {
    var status = stat()
    return stat(inDataDirectory(name), &status) == 0 ? Int(Int32(clamping: status.st_size)) : 0
  }
}
