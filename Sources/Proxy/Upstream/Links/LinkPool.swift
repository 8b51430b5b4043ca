// SPDX-License-Identifier: Apache-2.0
import RESP

/// All links to the master by what they are for, and how many of them each process has leased.
struct LinkTable {
  private var places: [Link?] = []
  /// Connections asked for so far. This count numbers them: no two have the same id, even in the
  /// same slot.
  private var connectionCount: UInt32 = 0
  /// Shared links.
  private var groups: [LinkGroupKey: [Link]] = [:]
  /// When unused groups were last looked for.
  private(set) var groupsCheckedMilliseconds: Int64 = 0
  /// Links that are ready to be leased.
  private(set) var spares: [Link] = []
  /// The link that asks how far replication is, once it is needed.
  private(set) var barrier: Link?
  var databases = Databases()
  /// Why the last new connection to the master was not ready; nil once one is.
  var refusal: String?
  /// The last failure to establish a link for the configured databases; nil after a success.
  var problem: ConnectionProblem?
  /// Whether such a link has ever been established.
  var hasConnected = false
  var rotation = PasswordRotation()
  /// How many links are spare, ready or not, and how many are leased.
  private(set) var spareCount = 0
  private(set) var leasedCount = 0
  /// How many links are leased, by the client's process.
  private var leasesByProcess: [UInt64: Int] = [:]
  /// When a master last took another one's place; nil: none has yet.
  private var switchedMilliseconds: Int64?

  /// All links, in the order of their slots.
  var all: some Sequence<Link> { places.lazy.compactMap { $0 } }

  subscript(_ id: LinkID) -> Link? {
    guard id.slot < places.count, let link = places[id.slot], link.id == id else { return nil }
    return link
  }

  subscript(slot slot: Int) -> Link? { places[slot] }

  func has(_ link: Link) -> Bool { places[link.slot] === link }

  mutating func make(_ purpose: Link.Purpose, _ limits: ScanLimits) -> Link {
    let slot = places.firstIndex { $0 == nil } ?? places.count
    let link = Link(slot: slot, purpose: purpose, limits: limits)
    if slot == places.count { places.append(link) } else { places[slot] = link }
    switch purpose {
    case .spare: spareCount += 1
    case .barrier: barrier = link
    case .shared, .leased: break
    }
    return link
  }

  /// Gives the next connection of a link its number.
  mutating func name(_ link: Link) {
    connectionCount &+= 1
    link.connection = connectionCount
  }

  /// Removes a spare or leased link.
  mutating func remove(_ link: Link) {
    guard has(link) else { return }
    switch link.purpose {
    case .spare: spareCount -= 1
    case .leased: endLease(link)
    case .shared, .barrier: break
    }
    spares.removeAll { $0 === link }
    places[link.slot] = nil
  }

  // MARK: Shared

  var groupCount: Int { groups.count }

  func group(_ key: LinkGroupKey) -> [Link]? { groups[key] }

  mutating func addGroup(_ key: LinkGroupKey, count: Int, _ limits: ScanLimits) {
    groups[key] = (0..<count).map { _ in make(.shared(key), limits) }
  }

  /// Removes a group and returns its links.
  mutating func removeGroup(_ key: LinkGroupKey) -> [Link] {
    let links = groups.removeValue(forKey: key) ?? []
    for link in links { places[link.slot] = nil }
    return links
  }

  /// Removes the groups on which nothing is under way, except those in `used`; returns their links.
  mutating func takeIdleGroups(but used: Set<LinkGroupKey>, at now: Int64) -> [Link] {
    groupsCheckedMilliseconds = now
    let idle = groups.filter { key, links in
      !used.contains(key) && links.allSatisfy { $0.queue.isEmpty && $0.deferred.isEmpty }
    }
    return idle.keys.flatMap { removeGroup($0) }.sorted { $0.slot < $1.slot }
  }

  /// Whether a connection has selected the database, or need not select it.
  func isSelectable(_ key: LinkGroupKey) -> Bool {
    databases.isSelectable(key.database) || groups[key]?.contains(where: \.isReady) ?? false
  }

  /// Whether a link may connect. Where no connection has selected the database yet, only the
  /// group's first link tries: if Redis refuses, that costs one connection.
  func mayConnect(_ link: Link) -> Bool {
    guard case .shared(let key) = link.purpose else { return true }
    return databases.isSelectable(key.database) || groups[key]?.first === link
  }

  /// A less busy link for a client that has no command in flight, so that it does not wait behind
  /// another client's large reply or long pipeline. Nil: there is none, or a lost connection could
  /// still execute a command of the client.
  func lessBusy(than link: Link, in key: LinkGroupKey) -> Link? {
    guard link.isReady, link.predecessors.isEmpty, let group = groups[key], group.count > 1 else {
      return nil
    }
    return group.first {
      $0.isReady && !$0.isBusy && $0.predecessors.isEmpty && $0.deferred.isEmpty
    }
  }

  // MARK: Leased

  /// After a switch the pool grows by one connection in this time. All hosts come to a new master
  /// at once, and requests wait behind every connection that it accepts.
  static let growthMilliseconds: Int64 = 2000

  /// Another master has taken over: the pool begins anew. The former master's links are closed.
  mutating func switched(at now: Int64) {
    switchedMilliseconds = now
    for link in all where link.purpose == .spare && link.state == .idle { remove(link) }
  }

  /// How many links, spare or leased, are kept for leases now.
  func poolSize(of sparesMax: Int, at now: Int64) -> Int {
    guard let switchedMilliseconds else { return sparesMax }
    return min(sparesMax, 1 + Int((now - switchedMilliseconds) / Self.growthMilliseconds))
  }

  /// Adds a link that is ready to be leased.
  mutating func addSpare(_ link: Link) { spares.append(link) }

  mutating func removeSpare(_ link: Link) { spares.removeAll { $0 === link } }

  /// Takes out a spare link: one with the client's database and version, if there is any.
  mutating func takeSpare(for key: LinkGroupKey? = nil) -> Link? {
    guard let key, let index = spares.lastIndex(where: { $0.prepared == key }) else {
      return spares.popLast()
    }
    return spares.remove(at: index)
  }

  mutating func lease(_ link: Link, to client: Client) {
    link.purpose = .leased(client.id)
    link.leasedProcess = client.peer?.processKey
    client.pinned.leased(link.id)
    spareCount -= 1
    leasedCount += 1
    if let process = link.leasedProcess { leasesByProcess[process, default: 0] += 1 }
  }

  /// Makes a leased link spare again: its client needs it no longer.
  mutating func takeBack(_ link: Link) {
    guard has(link), case .leased = link.purpose else { return }
    endLease(link)
    link.purpose = .spare
    spareCount += 1
  }

  private mutating func endLease(_ link: Link) {
    leasedCount -= 1
    guard let process = link.leasedProcess, let count = leasesByProcess[process] else { return }
    link.leasedProcess = nil
    leasesByProcess[process] = count == 1 ? nil : count - 1
  }

  /// The process that has leased all the connections that one process may; the others are kept for
  /// other processes. There is at most one such process: its share is more than half.
  func greediestProcess(of leasesMax: Int) -> UInt64? {
    guard leasesMax >= 8 else { return nil }
    return leasesByProcess.first { $0.value >= leasesMax - leasesMax / 4 }?.key
  }
}
