// SPDX-License-Identifier: Apache-2.0
import RESP

/// A lock as shown to an operator.
package struct LockView: Sendable, Equatable {
  /// Identifies the lock without revealing the session id.
  package var handle: String
  /// Nil for a framework driver's lock.
  package var namespace: String?
  /// Nil for a guest, or if no request on this host has opened the session.
  package var user: String?
  /// The holder's process ID, or 0 if unknown. Nil if another host holds the lock.
  package var pid: Int32?
  /// The user ID of the holder's process.
  package var uid: UInt32?
  /// The holder's route, if its driver has named it.
  package var route: String?
  /// How long the holder has had the lock. Nil unless this daemon granted it.
  package var ageMilliseconds: Int64?
  /// The remaining TTL as far as this host knows. Nil if unknown or not held.
  package var ttlMilliseconds: Int64?
  /// Clients of this host that wait for it.
  package var waiters = 0
  /// The routes of the first few waiters, each once.
  package var waitingRoutes: [String] = []

  package init(handle: String) { self.handle = handle }
}

/// Tells the lock table whose session a lock protects, which only a read reveals.
package struct LockUser: Sendable, Equatable {
  let name: LockName
  package let user: [UInt8]
}

extension LockTable {
  private static let waitingRoutesMax = 5

  package mutating func note(_ lock: LockUser) { entries[lock.name]?.user = lock.user }

  /// All locks that this host holds or waits for.
  package func views(nowMilliseconds now: Int64) -> [LockView] {
    let saves = waitingSavesByLock(now)
    return Set(entries.keys).union(saves.keys).map { view(of: $0, saves[$0] ?? [], now) }
  }

  /// Some of the locks for which a client of this host waits.
  package func contendedViews(countMax: Int, nowMilliseconds now: Int64) -> [LockView] {
    let saves = waitingSavesByLock(now)
    let queued = active.lazy.filter { entries[$0]?.visibleWaiters.isEmpty == false }
    return Set(queued.prefix(countMax)).union(saves.keys).prefix(countMax)
      .map { view(of: $0, saves[$0] ?? [], now) }.sorted { $0.handle < $1.handle }
  }

  private func view(of name: LockName, _ saves: [BlockedSave.Wait], _ now: Int64) -> LockView {
    let entry = entries[name] ?? Entry()
    var view = LockView(handle: String(IndexMember.handle(of: name.key).prefix(8)))
    let stored = name.database == nil ? keys.stored(ofLock: name.key) : nil
    view.namespace = stored.map { Namespace(ofSession: $0).text }
    let user = entry.user ?? saves.first { !$0.user.isEmpty }?.user
    view.user = user.map { String(decoding: $0, as: UTF8.self) }
    (view.pid, view.uid) = (entry.holder?.client.pid, entry.holder?.client.uid)
    view.route = entry.holder?.route
    view.ageMilliseconds = entry.holder?.grantedMilliseconds.map { now - $0 }
    view.ttlMilliseconds = entry.heldUntilMilliseconds.map { max(0, $0 - now) }
    let routes = entry.visibleWaiters.map(\.route) + saves.map(\.route)
    view.waiters = routes.count
    for case let route? in routes
    where view.waitingRoutes.count < Self.waitingRoutesMax && !view.waitingRoutes.contains(route) {
      view.waitingRoutes.append(route)
    }
    return view
  }

  /// The reply to `HOLDFAST.LOCKS`.
  func list(_ now: Int64) -> SessionReply {
    let text = { (text: String?) in text.map { RESPValue.text($0) } ?? .null }
    let number = { (number: Int64?) in number.map { RESPValue.integer($0) } ?? .null }
    let rows = views(nowMilliseconds: now).sorted { $0.handle < $1.handle }.map { view in
      let fields: [(String, RESPValue)] = [
        ("lock", .text(view.handle)), ("pid", number(view.pid.map(Int64.init))),
        ("uid", number(view.uid.map(Int64.init))), ("ttl", number(view.ttlMilliseconds)),
        ("waiters", .integer(Int64(view.waiters))), ("namespace", text(view.namespace)),
        ("user", text(view.user)), ("route", text(view.route)),
        ("age", number(view.ageMilliseconds)),
        ("waiting-routes", .array(view.waitingRoutes.map { .text($0) })),
      ]
      return RESPValue.map(fields.map { RESPValue.Pair(key: .text($0.0), value: $0.1) })
    }
    return .value(.array(rows))
  }
}

extension LockTable.Entry {
  /// While Redis is asked about a lock that is known to be held, that client is waiting too.
  fileprivate var visibleWaiters: [LockTable.Waiter] {
    let isAsking = attempt?.isWaiterGone == false && heldUntilMilliseconds != nil
    return [isAsking ? attempt?.waiter : nil].compactMap { $0 } + waiters
  }
}
