// SPDX-License-Identifier: Apache-2.0
import Dispatch
import NIOConcurrencyHelpers
import NIOCore
import Proxy
import Sessions

/// Ended sessions that no replica has confirmed: told to every worker, and kept across a restart.
///
/// One queue writes the file, always with the current list, so that no older list can win. After
/// each write the queue pauses while changes accumulate, unless a reply is waiting for the file.
final class HostDenials: Sendable {
  private struct State {
    var denials = DenialList()
    var workers: [NIOLoopBound<WorkerLoop>] = []
    /// The file lacks a change.
    var isDirty = false
    /// A write is queued or under way, or the queue pauses after it.
    var isWriting = false
    /// What the log was told last.
    var told = Told.saved
  }

  private enum Told { case saved, partly, failed }

  /// The pause before a failed write is tried again, even if nothing changes.
  private static let retryMilliseconds = 5_000
  /// The pause after a write, as a multiple of the write's duration, within bounds. It grows with
  /// the list too, which is written as a whole.
  private static let restFactor = 4
  private static let denialsPerRestMillisecond = 4
  private static let restMilliseconds = 10...5_000

  private let state = NIOLockedValueBox(State())
  /// Never a worker's thread: a disk may be slow.
  private let queue = DispatchQueue(label: "denials")
  private let directory: StateDirectory?
  private let file: DenialFile?
  private let countMax: Int
  private let note: @Sendable (GatewayNote) -> Void

  /// Without a directory denials are kept in memory alone.
  init(
    _ directory: StateDirectory?, countMax: Int, note: @escaping @Sendable (GatewayNote) -> Void
  ) {
    self.directory = directory
    file = directory.map { DenialFile(path: "\($0.path)/denials") }
    self.countMax = countMax
    self.note = note
  }

  /// Tells these workers of all denials, also of those that the previous daemon has left. The first
  /// worker makes the latter certain.
  ///
  /// - Parameter hasPlainIDs: Whether the previous daemon is taken to have stored plain ids.
  func setWorkers(_ workers: [NIOLoopBound<WorkerLoop>], hasPlainIDs: Bool) {
    let left = load(hasPlainIDs: hasPlainIDs)
    state.withLockedValue { $0.workers = workers }
    for (index, worker) in workers.enumerated() {
      worker.eventLoop.execute {
        for denial in left { worker.value.deny(denial, isOwner: index == 0) }
      }
    }
  }

  /// The denials that the previous daemon has left. They are written back at once. This shows
  /// whether the directory can be used, and removes the ids that a file of format 1 may hold.
  func load(hasPlainIDs: Bool) -> [PendingDenial] {
    guard let file else { return [] }
    let left = file.load().suffix(countMax).map { denial in
      var denial = denial
      denial.hasPlainIDs = hasPlainIDs
      return denial
    }
    _ = change(from: 0) { list in for denial in left { list.add(denial, countMax: countMax) } }
    return left
  }

  /// A worker denies these sessions, and makes their end certain.
  ///
  /// - Parameter saved: Called when every worker denies the sessions and the file has them, or
  ///   cannot be written.
  func add(_ denial: PendingDenial, from index: Int, saved: (@Sendable () -> Void)? = nil) {
    let others = change(from: index) { $0.add(denial, countMax: countMax) }
    let group = DispatchGroup()
    for worker in others {
      group.enter()
      worker.eventLoop.execute {
        worker.value.deny(denial, isOwner: false)
        group.leave()
      }
    }
    guard let saved else { return }
    group.notify(queue: queue) {
      if self.state.withLockedValue({ $0.isDirty }) { _ = self.write() }
      saved()
    }
  }

  /// A replica has confirmed the end of these sessions.
  func remove(_ denial: PendingDenial, from index: Int) {
    let others = change(from: index) { $0.remove(denial) }
    for worker in others { worker.eventLoop.execute { worker.value.allow(denial) } }
  }

  /// Returns once the file has all denials, or cannot be written.
  func flush() async {
    await withCheckedContinuation { done in
      queue.async {
        if self.state.withLockedValue({ $0.isDirty }) { _ = self.write() }
        done.resume()
      }
    }
  }

  // MARK: The file

  private func change(
    from index: Int, _ body: (inout DenialList) -> Void
  ) -> [NIOLoopBound<WorkerLoop>] {
    let (others, mustWrite) = state.withLockedValue { state in
      body(&state.denials)
      state.isDirty = file != nil
      let mustWrite = state.isDirty && !state.isWriting
      if mustWrite { state.isWriting = true }
      let others = state.workers.enumerated().filter { $0.offset != index }.map(\.element)
      return (others, mustWrite)
    }
    if mustWrite { queue.async { self.writeOnAndOn() } }
    return others
  }

  /// Writes as long as the file lacks a change, with a pause after each write.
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
    let count = state.withLockedValue { $0.denials.count }
    let wanted = max(took * Self.restFactor, count / Self.denialsPerRestMillisecond)
    let rest = min(max(wanted, bounds.lowerBound), bounds.upperBound)
    queue.asyncAfter(
      deadline: .now() + .milliseconds(isWritten ? rest : Self.retryMilliseconds)
    ) { self.writeOnAndOn() }
  }

  /// Writes the file; only called on the queue. Returns false where that has failed.
  private func write() -> Bool {
    guard let file else { return true }
    let denials = state.withLockedValue { state in
      state.isDirty = false
      return state.denials.all
    }
    let outcome = file.save(denials)
    if case .failed = outcome { state.withLockedValue { $0.isDirty = true } }
    tell(outcome, of: denials, in: file)
    return !state.withLockedValue { $0.told == .failed }
  }

  /// Logs a result only where it differs from the last one: a line for each write would bury
  /// everything else.
  private func tell(
    _ outcome: DenialFile.Outcome, of denials: [PendingDenial], in file: DenialFile
  ) {
    let (now, text): (Told, String) =
      switch outcome {
      case .saved: (.saved, "")
      case .savedWithout(let count):
        (
          .partly,
          "\(count) of \(denials.reduce(0) { $0 + $1.handles.count }) did not fit in "
            + "\(file.path) (\(file.bytesMax) bytes)"
        )
      case .failed(let reason): (.failed, reason)
      }
    let isNew = state.withLockedValue { state in
      defer { state.told = now }
      return state.told != now
    }
    guard isNew else { return }
    note(now == .saved ? .denialsSaved : .denialsNotSaved(text))
  }
}

/// Denials in the order they came, with an index to find one.
private struct DenialList {
  private var byNumber: [UInt64: PendingDenial] = [:]
  private var numbers: [PendingDenial: UInt64] = [:]
  private var last: UInt64 = 0
  /// No denial with a smaller number is there.
  private var oldest: UInt64 = 1
  /// A lower bound on the numbers of single-session revocations.
  private var oldestSingle: UInt64 = 1

  var count: Int { byNumber.count }

  /// The oldest first.
  var all: [PendingDenial] { byNumber.sorted { $0.key < $1.key }.map(\.value) }

  /// Adds a denial. If there are too many, removes the oldest one of a single session, or else
  /// the oldest logout.
  mutating func add(_ denial: PendingDenial, countMax: Int) {
    guard numbers[denial] == nil else { return }
    last += 1
    byNumber[last] = denial
    numbers[denial] = last
    guard byNumber.count > countMax else { return }
    while byNumber[oldest] == nil { oldest += 1 }
    while oldestSingle <= last, byNumber[oldestSingle].map(\.hasPriority) ?? true {
      oldestSingle += 1
    }
    if let denial = byNumber[oldestSingle] ?? byNumber[oldest] { remove(denial) }
  }

  mutating func remove(_ denial: PendingDenial) {
    if let number = numbers.removeValue(forKey: denial) { byNumber[number] = nil }
  }
}
