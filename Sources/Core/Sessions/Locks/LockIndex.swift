// SPDX-License-Identifier: Apache-2.0
import HeapModule

/// Finds locks by deadline and by owner without iterating over all of them.
struct LockIndex {
  private struct Due: Comparable {
    let milliseconds: Int64
    let name: LockName

    static func < (left: Due, right: Due) -> Bool { left.milliseconds < right.milliseconds }
    static func == (left: Due, right: Due) -> Bool { left.milliseconds == right.milliseconds }
  }

  private var dues = Heap<Due>()
  private var names: [LockOwner: Set<LockName>] = [:]

  /// The earliest indexed deadline, which may have changed since.
  var first: (name: LockName, milliseconds: Int64)? { dues.min.map { ($0.name, $0.milliseconds) } }

  mutating func addDeadline(_ name: LockName, dueMilliseconds: Int64) {
    dues.insert(Due(milliseconds: dueMilliseconds, name: name))
  }

  mutating func removeFirst() { _ = dues.popMin() }

  /// Whether most indexed deadlines are outdated, so that ``rebuild(_:)`` is worthwhile.
  func isStale(_ lockCount: Int) -> Bool { dues.count > 2 * lockCount + 64 }

  mutating func rebuild(_ times: [(name: LockName, milliseconds: Int64)]) {
    dues = Heap(times.map { Due(milliseconds: $0.milliseconds, name: $0.name) })
  }

  /// The locks that an owner holds or has requested, in a deterministic order.
  func names(of owner: LockOwner) -> [LockName] { (names[owner] ?? []).sorted() }

  mutating func add(_ name: LockName, of owner: LockOwner) -> Bool {
    names[owner, default: []].insert(name).inserted
  }

  mutating func remove(_ name: LockName, of owner: LockOwner) {
    names[owner]?.remove(name)
    if names[owner]?.isEmpty == true { names[owner] = nil }
  }
}
