// SPDX-License-Identifier: Apache-2.0
import Dispatch
import Failover
import NIOConcurrencyHelpers
import Proxy

/// Keeps each shard's last master, and the end of its history, in the state directory.
///
/// After the header, each line is `master ADDRESS RUN_ID REPLICATION_ID OFFSET SLOT UNCOVERED`, or
/// `stamp DATABASE KEY WRITER COUNTER NUMBER` for the preceding master. An unknown number is `-`.
/// The last line is `end`.
final class HistoryFile: Sendable {
  struct Entry: Equatable {
    var master: SeenMaster
    var writes: ConfirmedWrites
  }

  private static let header = "holdfast-history 1"
  private static let bytesMax = 4 << 20

  /// What the previous process saved; empty if the file is missing or damaged.
  let saved: [Entry]
  private let file: StateFile
  /// The text that has yet to be written. Only the latest matters.
  private let pending = NIOLockedValueBox<String?>(nil)
  private let queue = DispatchQueue(label: "history")

  /// The prefix avoids the directory of the instance `holdfastd@history`.
  init(_ directory: StateDirectory) {
    file = StateFile(path: "\(directory.path)/master-history")
    let bytes: [UInt8] = file.read(bytesMax: Self.bytesMax) ?? []
    saved = Self.parse(String(decoding: bytes, as: UTF8.self)) ?? []
    // Mark the file as not final now, so that after a crash it does not claim to cover this
    // process's writes.
    if !saved.isEmpty { save(saved, isFinal: false) }
  }

  func savedWrites(of master: NodeAddress?) -> ConfirmedWrites {
    saved.first { $0.master.address == master }?.writes ?? ConfirmedWrites()
  }

  /// Writes the file in the background.
  ///
  /// - Parameter isFinal: Whether this process confirms no more writes.
  func save(_ entries: [Entry], isFinal: Bool) {
    let lines: [String] = [Self.header] + entries.flatMap { Self.lines($0, isFinal: isFinal) }
    let isScheduled: Bool = pending.withLockedValue { pending in
      defer { pending = lines.joined(separator: "\n") + "\nend\n" }
      return pending != nil
    }
    guard !isScheduled else { return }
    queue.async {
      guard let text = self.pending.withLockedValue({ $0.take() }) else { return }
      // Errors are ignored here, because ``HostRevocations`` reports an unusable directory.
      try? self.file.replace(with: [Array(text.utf8)])
    }
  }

  func flush() async {
    await withCheckedContinuation { done in queue.async { done.resume() } }
  }

  private static func lines(_ entry: Entry, isFinal: Bool) -> [String] {
    func text(_ number: Int?) -> String { number.map { "\($0)" } ?? "-" }
    let (master, node) = (entry.master, entry.master.identity)
    let head: String =
      "master \(master.address) \(node.runID) \(node.replicationID) \(node.offset) "
      + "\(text(master.slot)) \(text(isFinal ? entry.writes.uncoveredCount : nil))"
    let stamps: [String] = entry.writes.marks.map {
      "stamp \($0.database) \($0.key) \($0.writer) \($0.counter) \($0.number)"
    }
    return [head] + stamps
  }

  /// Returns nil unless the whole text is valid, because a missing stamp could hide a loss.
  private static func parse(_ text: String) -> [Entry]? {
    let lines: [Substring] = text.split(separator: "\n")
    guard lines.first == header[...], lines.last == "end" else { return nil }
    var entries: [Entry] = []
    for line in lines.dropFirst().dropLast() {
      let fields = line.split(separator: " ", omittingEmptySubsequences: false).map(String.init)
      if let entry = entry(fields) {
        entries.append(entry)
        continue
      }
      guard fields.count == 6, fields[0] == "stamp", let last = entries.indices.last,
        let database = Int(fields[1]), let number = Int64(fields[5])
      else { return nil }
      entries[last].writes.marks.append(
        .init(
          database: database, key: fields[2], writer: fields[3], counter: fields[4], number: number)
      )
    }
    return entries
  }

  private static func entry(_ fields: [String]) -> Entry? {
    guard fields.count == 7, fields[0] == "master", let address = NodeAddress.parse(fields[1]),
      let offset = UInt64(fields[4]), (0..<SlotMap.slotCount).contains(Int(fields[5]) ?? 0)
    else { return nil }
    let identity = NodeIdentity(
      role: "master", runID: fields[2], offset: offset, replicationID: fields[3])
    return Entry(
      master: SeenMaster(address: address, identity: identity, slot: Int(fields[5])),
      writes: ConfirmedWrites(uncoveredCount: UInt32(fields[6]).map { Int($0) }))
  }
}
