// SPDX-License-Identifier: Apache-2.0
import Glibc

/// Why Redis cannot load a file.
struct FileDamage: Equatable {
  let defect: DiskState.Defect
  /// Names the file.
  let text: String

  init(_ defect: DiskState.Defect, _ path: String, _ problem: String) {
    (self.defect, text) = (defect, "\(path) \(problem)")
  }
}

extension DataFiles {
  struct Contents {
    var history: WriteHistory?
    var location: MarkLocation?
    var damage: FileDamage?
  }

  /// What to tell the operator about files that Redis cannot load.
  var repair: String {
    let hasParts = node.isAppendOnly && (!manifest.parts.isEmpty || manifest.damage != nil)
    let moved = hasParts ? logDirectory : paths[0]
    let rescue =
      node.isAppendOnly
      ? "copy \(moved), and run 'redis-check-aof --fix \(hasParts ? manifest.path : moved)', which "
        + "discards all writes after the damage"
      : "restore a backup"
    return "Once another node is the master, rename \(moved), so that this node copies its data. "
      + "If no other node has the data, \(rescue). See guides/guard.md."
  }

  /// Reads the commands since the last rewrite or, if they have no time mark, the snapshot.
  ///
  /// - Parameter verifiesSnapshots: Whether to compute checksums, which is worth the time only
  ///   after a failed start.
  func read(verifiesSnapshots: Bool = false) -> Contents {
    if node.isAppendOnly, let damage = manifest.damage { return Contents(damage: damage) }
    var (log, damages) = (AppendOnlyLog(), [FileDamage]())
    for path in paths {
      let damage = read(path, into: &log, verifiesSnapshots: verifiesSnapshots)
      if let damage { damages.append(damage) }
    }
    if let damage = damages.first(where: { $0.defect == .cannotRead }) {
      return Contents(damage: damage)
    }
    var contents = Contents(history: log.history, location: log.lastLocation, damage: damages.first)
    guard contents.history == nil, let path = paths.first else { return contents }
    if let code = Self.readError(of: path) {
      return code == ENOENT ? contents : Contents(damage: Self.unreadable(path, code))
    }
    Self.withBytes(of: path) {
      contents.history = Snapshot($0)?.timeMark.map {
        WriteHistory(marks: [$0], lastRegistration: $0)
      }
    }
    return contents
  }

  private func read(_ path: String, into log: inout AppendOnlyLog, verifiesSnapshots: Bool)
    -> FileDamage?
  {
    // A node without data has no file, unless a manifest lists it.
    if access(path, F_OK) != 0, errno == ENOENT, !manifest.parts.contains(path) { return nil }
    let isSnapshot = !node.isAppendOnly || path.hasSuffix(".rdb")
    let bytesMax = isSnapshot && !verifiesSnapshots ? 1 : Int.max
    if let code = Self.readError(of: path, bytesMax: bytesMax) {
      return Self.unreadable(path, code)
    }
    // Redis would accept an emptied base file, and start with only the later commands.
    var damage = isSnapshot ? FileDamage(.cannotRead, path, "is not a snapshot") : nil
    Self.withBytes(of: path) { bytes in
      if let snapshot = Snapshot(bytes) {
        // The commands that follow a snapshot in a single file have no checksum.
        let isDamaged = isSnapshot && verifiesSnapshots && !snapshot.isIntact
        damage = isDamaged ? FileDamage(.cannotLoad, path, "fails its checksum") : nil
      } else if !isSnapshot {
        damage = self.damage(of: path, endingWith: log.read(bytes))
      }
    }
    if damage == nil, node.isAppendOnly, path == paths.last, access(path, W_OK) != 0 {
      return FileDamage(.cannotLoad, path, "is not writable for Redis' user")
    }
    return damage
  }

  private func damage(of path: String, endingWith ending: AppendOnlyLog.Ending) -> FileDamage? {
    switch ending {
    case .complete: return nil
    case .truncated:
      let isAccepted = path == paths.last && node["aof-load-truncated"]?.lowercased() != "no"
      return isAccepted ? nil : FileDamage(.cannotLoad, path, "ends in an incomplete command")
    case .invalid(let offset, let hidesCommands):
      return FileDamage(
        hidesCommands ? .cannotRead : .cannotLoad, path, "is damaged after byte \(offset)")
    }
  }

  private static func unreadable(_ path: String, _ code: Int32) -> FileDamage {
    FileDamage(.cannotRead, path, "cannot be read (\(String(cString: strerror(code))))")
  }

  /// Reads a file before it is mapped, because a disk error in a mapping would kill the guard.
  private static func readError(of path: String, bytesMax: Int = .max) -> Int32? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else { return errno }
    defer { close(descriptor) }
    var buffer = [UInt8](repeating: 0, count: 1 << 18)
    var remaining = min(bytesMax, byteCount(of: [path]))
    while remaining > 0 {
      let count = Glibc.read(descriptor, &buffer, 1 << 18)
      guard count > 0 else { return count < 0 ? errno : nil }
      remaining -= count
    }
    return nil
  }
}
