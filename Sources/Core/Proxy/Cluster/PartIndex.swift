// SPDX-License-Identifier: Apache-2.0

/// A client's parts by target, so that a reply is compared only with the parts for its own slot.
/// One command can have 16,384 parts.
final class PartIndex {
  private var parts: [ClusterTarget: [ClusterPart]] = [:]
  /// The targets with a part that was answered or parked since ``takeChanged()``, in that order.
  private var changed: [ClusterTarget] = []
  private var changedSet: Set<ClusterTarget> = []

  /// The parts for a target, in the order of the client's commands. Some may be finished.
  subscript(target: ClusterTarget) -> [ClusterPart] { parts[target] ?? [] }

  func add(_ part: ClusterPart) { parts[part.target, default: []].append(part) }

  func replaceAll(with remaining: [ClusterPart]) {
    parts = Dictionary(grouping: remaining, by: \.target)
  }

  func noteChange(at target: ClusterTarget) {
    if changedSet.insert(target).inserted { changed.append(target) }
  }

  /// Returns all parts of the targets that have changed.
  func takeChanged() -> [ClusterPart] {
    defer { (changed, changedSet) = ([], []) }
    return changed.flatMap { self[$0] }
  }
}
