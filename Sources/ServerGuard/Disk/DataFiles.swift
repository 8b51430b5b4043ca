// SPDX-License-Identifier: Apache-2.0
import RESP
import Glibc

/// The files from which a node loads its data.
struct DataFiles {
  /// A snapshot of a new node has about 90 bytes. A node that has replicated also saves its
  /// replication ID, which adds over 70 bytes.
  private static let emptyBytesMax = 128
  /// A later save is a periodic one of a node that did not stop after all.
  private static let stopMillisecondsMax: Int64 = 60_000

  let node: NodeFile
  /// In the order of loading.
  let paths: [String]
  private let manifestPath: String
  private let snapshotPath: String

  init(of node: NodeFile) {
    let name = node["appendfilename"] ?? "appendonly.aof"
    let directory = node.inDataDirectory(node["appenddirname"] ?? "appendonlydir")
    self.node = node
    snapshotPath = node.inDataDirectory(node["dbfilename"] ?? "dump.rdb")
    manifestPath = "\(directory)/\(name).manifest"
    let parts: [String] = ((try? NodeFile.lines(of: manifestPath)) ?? []).compactMap { line in
      let words = splitDirective(line)
      func value(_ key: String) -> String? { words.drop { $0 != key }.dropFirst().first }
      return value("type") == "h" ? nil : value("file").map { "\(directory)/\($0)" }
    }
    // Without a manifest, Redis loads the single file of version 6.2.
    let logs = parts.isEmpty ? [node.inDataDirectory(name)] : parts
    paths = node.isAppendOnly ? logs : [snapshotPath]
  }

  /// After a full resync, only the snapshot is current until the append-only file is rewritten.
  var pathsWorthKeeping: [String] {
    guard node.isAppendOnly else { return paths }
    let state = state
    let isSnapshotNewer =
      state.content != .complete && Self.modified(snapshotPath) ?? 0 > state.modified
    return paths + [manifestPath] + (isSnapshotNewer ? [snapshotPath] : [])
  }

  var byteCount: Int { paths.compactMap(Self.status).reduce(0) { $0 &+ Int($1.st_size) } }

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

  /// Reads the commands since the last rewrite or, if they have no time mark, the snapshot.
  func readHistory() -> (history: WriteHistory?, location: MarkLocation?) {
    var (log, mark) = (AppendOnlyLog(), Int64?.none)
    for path in paths { Self.withBytes(of: path) { log.read($0) } }
    if let history = log.history { return (history, log.lastLocation) }
    for path in paths.prefix(1) { Self.withBytes(of: path) { mark = Snapshot($0)?.timeMark } }
    return (mark.map { WriteHistory(marks: [$0], lastRegistration: $0) }, nil)
  }

  /// An empty file, whose time identifies the snapshot that follows as the final one.
  private var stopRecordPath: String { node.inDataDirectory("holdfast-stopping-\(node.port)") }

  /// If this fails, the next start is treated like one after a crash.
  func recordStop() {
    forgetStop()
    let descriptor = open(stopRecordPath, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    if descriptor >= 0 { close(descriptor) }
  }

  func forgetStop() { unlink(stopRecordPath) }

  private static func status(of path: String) -> stat? {
    var status = stat()
    return stat(path, &status) == 0 ? status : nil
  }

  private static func modified(_ path: String) -> Int64? {
    status(of: path).map {
      Int64(UInt32(clamping: $0.st_mtim.tv_sec)) * 1000 + Int64($0.st_mtim.tv_nsec) / 1_000_000
    }
  }

  /// Does not call `body` if the file is empty or cannot be read.
  private static func withBytes(of path: String, _ body: (UnsafeRawBufferPointer) -> Void) {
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
