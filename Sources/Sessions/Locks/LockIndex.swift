// SPDX-License-Identifier: Apache-2.0
import HeapModule

/// Finds locks by the time at which something is due, and by who has to do with them: no walk over
/// all of them.
struct LockIndex {
  private struct Due: Comparable {
    let milliseconds: Int64
    let name: LockName

    static func < (left: Due, right: Due) -> Bool { left.milliseconds < right.milliseconds }
    static func == (left: Due, right: Due) -> Bool { left.milliseconds == right.milliseconds }
  }

  private var dues = Heap<Due>()
  private var names: [LockOwner: Set<LockName>] = [:]

  /// The earliest that was noted; it may have moved since.
  var first: (name: LockName, milliseconds: Int64)? { dues.min.map { ($0.name, $0.milliseconds) } }

  mutating func addDeadline(_ name: LockName, dueMilliseconds: Int64) {
    dues.insert(Due(milliseconds: dueMilliseconds, name: name))
  }

  mutating func removeFirst() { _ = dues.popMin() }

  /// Whether most of what was noted has moved since, so that it should all be noted anew
  /// (``rebuild(_:)``).
  func isStale(_ lockCount: Int) -> Bool { dues.count > 2 * lockCount + 64 }

  mutating func rebuild(_ times: [(name: LockName, milliseconds: Int64)]) {
    dues = Heap(times.map { Due(milliseconds: $0.milliseconds, name: $0.name) })
  }

  /// Locks that a process or a connection holds, or has asked for, in an order of their own.
  func names(of owner: LockOwner) -> [LockName] { (names[owner] ?? []).sorted() }

  /// True where that is new.
  mutating func add(_ name: LockName, of owner: LockOwner) -> Bool {
    names[owner, default: []].insert(name).inserted
  }

  mutating func remove(_ name: LockName, of owner: LockOwner) {
    names[owner]?.remove(name)
    if names[owner]?.isEmpty == true { names[owner] = nil }
  }
}
