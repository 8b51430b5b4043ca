// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The files from which a node loads its data.
struct DataFiles {
  /// A snapshot of a new node has about 90 bytes. A node that has replicated also saves its
  /// replication ID, which adds over 70 bytes.
  static let emptyBytesMax = 128
  /// The longest time from the stop record to the shutdown's snapshot. A later snapshot is a
  /// periodic one, from a node that did not stop after all.
  private static let stopMillisecondsMax: Int64 = 60_000

  let node: NodeFile
  /// In the order of loading.
  let paths: [String]
  let logDirectory: String
  let manifest: LogManifest
  private let snapshotPath: String

  init(of node: NodeFile) {
    let name = node["appendfilename"] ?? "appendonly.aof"
    self.node = node
    logDirectory = node.inDataDirectory(node["appenddirname"] ?? "appendonlydir")
    snapshotPath = node.inDataDirectory(node["dbfilename"] ?? "dump.rdb")
    manifest = LogManifest(directory: logDirectory, name: name)
    // Without a manifest, Redis loads the single file of version 6.2.
    let logs = manifest.parts.isEmpty ? [node.inDataDirectory(name)] : manifest.parts
    paths = node.isAppendOnly ? logs : [snapshotPath]
  }

  /// After a full resync, only the snapshot is current until the append-only file is rewritten.
  var pathsWorthKeeping: [String] {
    guard node.isAppendOnly else { return paths }
    let state = state
    let isSnapshotNewer =
      state.content != .complete && Self.modified(snapshotPath) ?? 0 > state.modified
    return paths + [manifest.path] + (isSnapshotNewer ? [snapshotPath] : [])
  }

  var byteCount: Int { Self.byteCount(of: paths) }

  static func byteCount(of paths: [String]) -> Int {
    paths.compactMap(status).reduce(0) { $0 &+ Int($1.st_size) }
  }

  /// Reads no more than a snapshot's header, so the history is missing.
  var state: DiskState {
    guard node.isAppendOnly || node.savesSnapshots else { return DiskState(content: .unused) }
    guard byteCount > Self.emptyBytesMax else { return DiskState(content: .empty) }
    var state = DiskState(
      content: node.isAppendOnly ? .log : .snapshot,
      modified: paths.compactMap(Self.modified).max() ?? 0)
    guard let saved = Self.modified(snapshotPath), saved >= state.modified else { return state }
    Self.withBytes(of: snapshotPath) { bytes in
      guard let snapshot = Snapshot(bytes), let began = snapshot.time else { return }
      if !node.isAppendOnly { (state.position, state.modified) = (snapshot.position, began) }
      guard let stop = Self.modified(stopRecordPath), saved >= stop,
        (-1000...Self.stopMillisecondsMax).contains(began - stop)
      else { return }
      (state.content, state.position) = (.complete, snapshot.position)
    }
    return state
  }

  /// Changes when Redis writes to the files, or an operator repairs them.
  var fingerprint: Int64 {
    (paths + [manifest.path, snapshotPath]).compactMap(Self.status).flatMap { status -> [Int64] in
      [
        Int64(status.st_size), Int64(status.st_mtim.tv_sec), Int64(status.st_mtim.tv_nsec),
        Int64(status.st_mode), Int64(status.st_uid), Int64(status.st_gid),
      ]
    }.reduce(0) { $0 &* 1_000_003 &+ $1 }
  }

  private static func status(of path: String) -> stat? {
    var status = stat()
    return stat(path, &status) == 0 ? status : nil
  }

  static func modified(_ path: String) -> Int64? {
    status(of: path).map {
      Int64(UInt32(clamping: $0.st_mtim.tv_sec)) * 1000 + Int64($0.st_mtim.tv_nsec) / 1_000_000
    }
  }

  /// Does not call `body` if the file is empty or cannot be read.
  static func withBytes(of path: String, _ body: (UnsafeRawBufferPointer) -> Void) {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { return }
    defer { close(descriptor) }
    let count = Int(lseek(descriptor, 0, SEEK_END))
    guard count > 0, let start = mmap(nil, count, PROT_READ, MAP_PRIVATE, descriptor, 0),
      start != MAP_FAILED
    else { return }
    defer { munmap(start, count) }
    body(UnsafeRawBufferPointer(start: start, count: count))
  }
}
