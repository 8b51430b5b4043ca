// SPDX-License-Identifier: Apache-2.0
import Synchronization

/// One kind of request of one app: an HTTP method with a path or its pattern.
///
/// Only a digest is kept, because paths can hold secrets.
package struct AppRoute: Hashable, Sendable {
  static let digestLength = 16

  let digest: [UInt8]

  init(digest: [UInt8]) { self.digest = digest }

  /// A path segment with a digit counts as an ID, so `/orders/7` and `/orders/8` are one route.
  init(_ text: [UInt8], in namespace: Namespace) {
    var pattern = namespace.name
    for segment in text.split(separator: UInt8(ascii: "/")) {
      let isID = segment.contains { (0x30...0x39).contains($0) }
      pattern += "/".utf8
      if isID { pattern += "*".utf8 } else { pattern += segment }
    }
    digest = Array(IndexMember.handle(of: pattern).utf8.prefix(Self.digestLength))
  }
}

/// Which routes have only ever read the session, and so need no turn.
///
/// It forgets the least recently used routes. Their requests then take turns again for a while.
struct RouteTable: Sendable {
  static let readsMin = 5
  static let recentCountMax = 10_000

  private enum History: Equatable {
    case reads(Int)
    case writer
  }

  /// When `recent` is full, it replaces `previous`.
  private var recent: [AppRoute: History] = [:]
  private var previous: [AppRoute: History] = [:]

  var count: Int { recent.count + previous.count }

  mutating func onlyReads(_ route: AppRoute) -> Bool { history(of: route) == .reads(Self.readsMin) }

  /// Records a request that has ended.
  mutating func record(_ route: AppRoute, hasChanged: Bool) {
    guard !hasChanged else { return store(.writer, of: route) }
    guard case .reads(let count) = history(of: route) ?? .reads(0) else { return }
    store(.reads(min(count + 1, Self.readsMin)), of: route)
  }

  private mutating func history(of route: AppRoute) -> History? {
    if let history = recent[route] { return history }
    guard let history = previous[route] else { return nil }
    store(history, of: route)
    return history
  }

  private mutating func store(_ history: History, of route: AppRoute) {
    if recent.count >= Self.recentCountMax { (previous, recent) = (recent, [:]) }
    recent[route] = history
  }
}

/// A host's ``RouteTable``. Its workers share it.
package final class HostRoutes: Sendable {
  private let table = Mutex(RouteTable())

  package init() {}

  package func onlyReads(_ route: AppRoute) -> Bool { table.withLock { $0.onlyReads(route) } }

  package func record(_ route: AppRoute, hasChanged: Bool) {
    table.withLock { $0.record(route, hasChanged: hasChanged) }
  }
}
