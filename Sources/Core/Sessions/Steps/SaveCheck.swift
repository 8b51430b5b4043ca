// SPDX-License-Identifier: Apache-2.0
import HoldfastJSON

/// The option `CHECK` of `SESSION.SET`: decides what counts as a change, and which concurrent
/// changes conflict.
struct SaveCheck: Sendable {
  let time: CurrentTime
  /// The keys of the option `LASTWINS`.
  var exemptNames: Set<ArraySlice<UInt8>> = []
  /// Set after the request has lost its lock. It relied on running alone, so an equal string counts
  /// as a conflict too.
  var hasLostLock = false

  /// Whether the request has done more than refresh times and change exempt keys.
  func isChange(_ changes: JSONChanges) -> Bool {
    changes.all.contains {
      !exemptNames.contains($0.name) && !time.isRefresh(from: $0.old, to: $0.new)
    }
  }

  /// Returns the quoted name of the first key for which saving would lose another request's change.
  func conflict(_ changes: JSONChanges, with stored: [JSONScanner.Member]) -> ArraySlice<UInt8>? {
    let current = Dictionary(stored.map { ($0.name, $0.value) }, uniquingKeysWith: { $1 })
    return changes.all.first { change in
      let theirs = current[change.name]
      guard theirs != change.old, !exemptNames.contains(change.name) else { return false }
      if theirs == change.new, !hasLostLock, !Self.mayCount(change.new) { return false }
      return ![(change.old, change.new), (change.old, theirs), (theirs, change.new)]
        .allSatisfy(time.isRefresh)
    }?.quotedName
  }

  /// Whether two requests can arrive at this value by two changes that should add up, as with a
  /// counter or a list. An empty value is like a deleted one.
  private static func mayCount(_ value: ArraySlice<UInt8>?) -> Bool {
    guard let value, let first = value.first, !"\"tfn".utf8.contains(first) else { return false }
    return !value.elementsEqual("[]".utf8) && !value.elementsEqual("{}".utf8)
  }
}

/// What the host learns from a `SESSION.SET` about its request.
package struct SaveOutcome: Sendable {
  /// The route, if the request has tried to change the session.
  package let writingRoute: AppRoute?
  /// The turn that the save has ended.
  package let turnEnd: TurnRequest?
}
