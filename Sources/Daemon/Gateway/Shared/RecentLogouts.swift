// SPDX-License-Identifier: Apache-2.0
import Dispatch
import NIOConcurrencyHelpers
import Platform
import Sessions

/// Recently revoked sessions, which are revoked again if Redis loses confirmed writes.
///
/// Each line of the file `logouts` has a Unix time in milliseconds, `1` for an explicit logout or
/// else `0`, and a line of a ``RevocationFile``.
///
/// Redis can lose the last logouts in a power cut, so explicit logouts are appended to the file
/// immediately.
final class RecentLogouts: Sendable {
  /// Each kind has its own limit, so that a flood of one kind displaces no other.
  private enum Kind {
    case logout
    /// A logout of all of a user's sessions that found none. Its epoch still revokes sessions that
    /// are not indexed.
    case epochOnly
    case markerOnly
    case sideEffect
  }

  private struct Entry {
    var logout: PendingRevocation
    let time: Int64
    let isExplicit: Bool

    var line: [UInt8] {
      var bytes = Array("\(time) \(isExplicit ? 1 : 0) ".utf8)
      bytes += RevocationFile.line(logout.withoutIDs).line
      return bytes
    }

    var kind: Kind {
      guard isExplicit else { return .sideEffect }
      if logout.carriesOnlyMarker { return .markerOnly }
      let isEmpty = logout.members.isEmpty && logout.handlesAlone.isEmpty
      return isEmpty && logout.epoch?.user.isEmpty == false ? .epochOnly : .logout
    }
  }

  /// Lines are appended only to a file that is known to end with a whole line.
  private enum FileState { case unknown, whole, failed }

  private struct State {
    var lists: [Kind: ArraySlice<(number: UInt64, entry: Entry)>] = [:]
    var lastNumber: UInt64 = 0
    var isDirty = false
    /// The explicit logouts that the file lacks.
    var unsaved: [Entry] = []
    var fileState = FileState.unknown

    var entries: [Entry] {
      let all: [Entry] = lists.values.joined().sorted { $0.number < $1.number }.map { $0.entry }
      return all.filter(\.isExplicit) + all.filter { !$0.isExplicit }
    }

    mutating func append(_ entry: Entry) {
      let kind = entry.kind
      if lists[kind]?.count == countMax { lists[kind]?.removeFirst() }
      lastNumber += 1
      lists[kind, default: []].append((lastNumber, entry))
    }
  }

  /// The limit for each kind. It leaves room among the pending revocations for those that were
  /// never confirmed.
  private static let countMax = 2000
  /// Much shorter than the life of a logout marker, which makes a needless repeat harmless.
  private static let ageMillisecondsMax: Int64 = 86_400_000
  private static let membersMax = 32
  private static let saveSeconds = 10
  private static let fileBytesMax = 32 << 20
  private static let header = Array("holdfast-logouts 1\n".utf8)

  private let state = NIOLockedValueBox(State())
  private let file: StateFile?
  private let queue: DispatchQueue

  /// - Parameter queue: A serial queue for disk I/O.
  init(_ directory: StateDirectory?, queue: DispatchQueue) {
    file = directory.map { StateFile(path: "\($0.path)/logouts") }
    self.queue = queue
  }

  private static var now: Int64 { HostClock.wallMicroseconds / 1000 }

  /// - Parameter isExplicit: False for a side effect of a login or a regeneration.
  func add(_ revocation: PendingRevocation, isExplicit: Bool) {
    var logout = revocation
    logout.members = Array(
      revocation.members.lazy.filter(IndexMember.isSession).prefix(Self.membersMax))
    // A framework may reuse the name of an attached key. A handle matches only in the user's index.
    logout.handlesAlone = revocation.members.lazy.filter { !IndexMember.isSession($0) }
      .prefix(Self.membersMax).map { IndexMember.handle(of: $0) }
    guard logout.isRetryable else { return }
    let entry = Entry(logout: logout, time: Self.now, isExplicit: isExplicit)
    let (wasDirty, isFirstUnsaved): (Bool, Bool) = state.withLockedValue { state in
      defer { state.isDirty = true }
      state.append(entry)
      let isUrgent: Bool = isExplicit && file != nil && state.unsaved.count < Self.countMax
      if isUrgent { state.unsaved.append(entry) }
      return (state.isDirty, isUrgent && state.unsaved.count == 1)
    }
    if isFirstUnsaved { queue.async { [weak self] in self?.appendUnsaved() } }
    guard !wasDirty, file != nil else { return }
    queue.asyncAfter(deadline: .now() + .seconds(Self.saveSeconds)) { [weak self] in self?.save() }
  }

  /// Explicit logouts come first, in their original order.
  var all: [PendingRevocation] {
    let now = Self.now
    return state.withLockedValue { $0 }.entries.compactMap { entry in
      var logout = entry.logout
      let age = max(0, now - entry.time)
      logout.delayMilliseconds = max(0, logout.delayMilliseconds - age)
      logout.wasComplete = logout.epoch?.user.isEmpty == true
      if !logout.handlesAlone.isEmpty { logout.attachedMillisecondsMax = entry.time }
      return age <= Self.ageMillisecondsMax ? logout : nil
    }
  }

  func load(hasPlainIDs: Bool) {
    guard let bytes = file?.read(bytesMax: Self.fileBytesMax), bytes.starts(with: Self.header)
    else { return }
    let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    // Anything after the last newline is an interrupted append.
    for line in lines.dropFirst().dropLast() {
      let fields = line.split(separator: UInt8(ascii: " "), maxSplits: 2)
      guard fields.count == 3, let time = Int64(String(decoding: fields[0], as: UTF8.self)),
        time >= 0, var logout = RevocationFile.parse(fields[2])
      else { continue }
      logout.hasPlainIDs = hasPlainIDs
      let entry = Entry(logout: logout, time: time, isExplicit: fields[1].elementsEqual("1".utf8))
      state.withLockedValue { $0.append(entry) }
    }
  }

  private func appendUnsaved() {
    let (entries, fileState): ([Entry], FileState) = state.withLockedValue { state in
      defer { state.unsaved = [] }
      return (state.unsaved, state.fileState)
    }
    guard !entries.isEmpty, fileState != .failed else { return }
    if fileState == .unknown || file?.append(entries.flatMap(\.line)) == false { save() }
  }

  /// Writes any changes. Must be called on the queue.
  func save() {
    let changed: State? = state.withLockedValue { state in
      defer { (state.isDirty, state.unsaved) = (false, []) }
      return state.isDirty ? state : nil
    }
    guard let entries = changed?.entries, let file else { return }
    // ``HostRevocations`` reports an unusable directory, and the next logout tries again.
    let isSaved: Bool = (try? file.replace(with: [Self.header, entries.flatMap(\.line)])) != nil
    state.withLockedValue { $0.fileState = isSaved ? .whole : .failed }
  }
}
