// SPDX-License-Identifier: Apache-2.0
import Dispatch
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import Sessions

/// Revocations that no replica has confirmed. They are broadcast to every worker and persisted
/// across restarts.
///
/// A serial queue writes the file, always from the current list, so a stale list cannot overwrite a
/// newer one. After each write, the queue pauses to batch changes, unless a reply is waiting for
/// the write.
final class HostRevocations: Sendable {
  private struct State {
    var revocations = RevocationList()
    var workers: [NIOLoopBound<WorkerLoop>] = []
    /// Whether there are changes that have not been written to the file.
    var isDirty = false
    /// Whether a write is queued or in progress, or the queue is pausing after one.
    var isWriting = false
    /// The most recently logged outcome.
    var told = Told.saved
  }

  private enum Told { case saved, partly, failed }

  /// The delay before a failed write is retried, even if nothing has changed.
  private static let retryMilliseconds = 5_000
  /// The pause after a write, as a multiple of the write's duration. The pause is clamped, and also
  /// grows with the list, because the whole list is written each time.
  private static let restFactor = 4
  private static let revocationsPerRestMillisecond = 4
  private static let restMilliseconds = 10...5_000

  let recent: RecentLogouts
  private let state = NIOLockedValueBox(State())
  /// Keeps disk I/O, which may be slow, off the worker threads.
  private let queue = DispatchQueue(label: "revocations")
  private let directory: StateDirectory?
  private let file: RevocationFile?
  private let countMax: Int
  private let note: @Sendable (GatewayNote) -> Void

  /// If `directory` is nil, revocations are kept only in memory.
  init(
    _ directory: StateDirectory?, countMax: Int, note: @escaping @Sendable (GatewayNote) -> Void
  ) {
    self.directory = directory
    recent = RecentLogouts(directory, queue: queue)
    file = directory.map { RevocationFile(path: "\($0.path)/denials") }
    self.countMax = countMax
    self.note = note
  }

  /// Registers the workers and sends them the revocations saved by the old process. The first
  /// worker retries those until a replica confirms them.
  ///
  /// - Parameter hasPlainIDs: Whether to assume that the old process stored ids unhashed.
  func setWorkers(_ workers: [NIOLoopBound<WorkerLoop>], hasPlainIDs: Bool) {
    let left = load(hasPlainIDs: hasPlainIDs)
    recent.load(hasPlainIDs: hasPlainIDs)
    state.withLockedValue { $0.workers = workers }
    enforce(left)
  }

  /// Makes the recent logouts pending again, because a new master may lack even confirmed writes.
  func repeatRecent() { enforce(recent.all) }

  private func enforce(_ revocations: [PendingRevocation]) {
    for (index, worker) in state.withLockedValue({ $0.workers }).enumerated() {
      worker.eventLoop.execute {
        for revocation in revocations { worker.value.enforce(revocation, isOwner: index == 0) }
      }
    }
  }

  /// Loads the revocations saved by the old process and immediately writes them back. That tests
  /// whether the directory is usable, and removes any session ids from a format 1 file.
  func load(hasPlainIDs: Bool) -> [PendingRevocation] {
    guard let file else { return [] }
    let left = file.load().suffix(countMax).map { revocation in
      var revocation = revocation
      revocation.hasPlainIDs = hasPlainIDs
      return revocation
    }
    _ = change(from: 0) { list in
      for revocation in left { list.add(revocation, countMax: countMax) }
    }
    return left
  }

  /// Adds a revocation and broadcasts it. Worker `index` retries it until a replica confirms it.
  ///
  /// - Parameter saved: Called once every worker enforces the revocation and the write to the file
  ///   has completed or failed.
  func add(_ revocation: PendingRevocation, from index: Int, saved: (@Sendable () -> Void)? = nil) {
    let others = change(from: index) { $0.add(revocation, countMax: countMax) }
    let group = DispatchGroup()
    for worker in others {
      group.enter()
      worker.eventLoop.execute {
        worker.value.enforce(revocation, isOwner: false)
        group.leave()
      }
    }
    guard let saved else { return }
    group.notify(queue: queue) {
      if self.state.withLockedValue({ $0.isDirty }) { _ = self.write() }
      saved()
    }
  }

  /// Removes a revocation that a replica has confirmed.
  func remove(_ revocation: PendingRevocation, from index: Int) {
    let others = change(from: index) { $0.remove(revocation) }
    for worker in others { worker.eventLoop.execute { worker.value.stopEnforcing(revocation) } }
  }

  /// Returns once all revocations have been written to the file, or the write has failed.
  func flush() async {
    await withCheckedContinuation { done in
      queue.async {
        if self.state.withLockedValue({ $0.isDirty }) { _ = self.write() }
        self.recent.save()
        done.resume()
      }
    }
  }

  // MARK: The file

  private func change(
    from index: Int, _ body: (inout RevocationList) -> Void
  ) -> [NIOLoopBound<WorkerLoop>] {
    let (others, mustWrite) = state.withLockedValue { state in
      body(&state.revocations)
      state.isDirty = file != nil
      let mustWrite = state.isDirty && !state.isWriting
      if mustWrite { state.isWriting = true }
      let others = state.workers.enumerated().filter { $0.offset != index }.map(\.element)
      return (others, mustWrite)
    }
    if mustWrite { queue.async { self.writeOnAndOn() } }
    return others
  }

  /// Keeps writing while there are unsaved changes, pausing after each write.
  private func writeOnAndOn() {
    let isDirty = state.withLockedValue { state in
      state.isWriting = state.isDirty
      return state.isDirty
    }
    guard isDirty else { return }
    let began = DispatchTime.now().uptimeNanoseconds
    let isWritten = write()
    let took = Int((DispatchTime.now().uptimeNanoseconds - began) / 1_000_000)
    let bounds = Self.restMilliseconds
    let count = state.withLockedValue { $0.revocations.count }
    let wanted = max(took * Self.restFactor, count / Self.revocationsPerRestMillisecond)
    let rest = min(max(wanted, bounds.lowerBound), bounds.upperBound)
    queue.asyncAfter(
      deadline: .now() + .milliseconds(isWritten ? rest : Self.retryMilliseconds)
    ) { self.writeOnAndOn() }
  }

  /// Writes the file and returns whether that succeeded. Must be called on the queue.
  private func write() -> Bool {
    guard let file else { return true }
    let revocations = state.withLockedValue { state in
      state.isDirty = false
      return state.revocations.all
    }
    let outcome = file.save(revocations)
    if case .failed = outcome { state.withLockedValue { $0.isDirty = true } }
    tell(outcome, of: revocations, in: file)
    return !state.withLockedValue { $0.told == .failed }
  }

  /// Logs an outcome only if it differs from the previous one. A line per write would flood the
  /// log.
  private func tell(
    _ outcome: RevocationFile.Outcome, of revocations: [PendingRevocation], in file: RevocationFile
  ) {
    let (now, text): (Told, String) =
      switch outcome {
      case .saved: (.saved, "")
      case .savedWithout(let count):
        (
          .partly,
          "\(count) of \(revocations.reduce(0) { $0 + $1.handles.count }) did not fit in "
            + "\(file.path) (\(file.bytesMax) bytes)"
        )
      case .failed(let reason): (.failed, reason)
      }
    let isNew = state.withLockedValue { state in
      defer { state.told = now }
      return state.told != now
    }
    guard isNew else { return }
    note(now == .saved ? .revocationsSaved : .revocationsNotSaved(text))
  }
}

/// Revocations in insertion order, with an index for lookups.
private struct RevocationList {
  private var byNumber: [UInt64: PendingRevocation] = [:]
  private var numbers: [PendingRevocation: UInt64] = [:]
  private var last: UInt64 = 0
  /// A lower bound on the numbers of all revocations in the list.
  private var oldest: UInt64 = 1
  /// A lower bound on the numbers of single-session revocations.
  private var oldestSingle: UInt64 = 1

  var count: Int { byNumber.count }

  /// All revocations, oldest first.
  var all: [PendingRevocation] { byNumber.sorted { $0.key < $1.key }.map(\.value) }

  /// Adds a revocation. If the list is full, evicts the oldest single-session revocation, or the
  /// oldest logout if there is none.
  mutating func add(_ revocation: PendingRevocation, countMax: Int) {
    guard numbers[revocation] == nil else { return }
    last += 1
    byNumber[last] = revocation
    numbers[revocation] = last
    guard byNumber.count > countMax else { return }
    while byNumber[oldest] == nil { oldest += 1 }
    while oldestSingle <= last, byNumber[oldestSingle].map(\.hasPriority) ?? true {
      oldestSingle += 1
    }
    if let revocation = byNumber[oldestSingle] ?? byNumber[oldest] { remove(revocation) }
  }

  mutating func remove(_ revocation: PendingRevocation) {
    if let number = numbers.removeValue(forKey: revocation) { byNumber[number] = nil }
  }
}
