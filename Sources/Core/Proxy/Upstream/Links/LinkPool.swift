// SPDX-License-Identifier: Apache-2.0
import RESP

/// One upstream's links by purpose, and how many of them each process has taken.
struct LinkPool {
  /// What a link is used for. Only ``LinkPool`` changes it, because it counts links by purpose.
  struct Assignment {
    fileprivate(set) var purpose: Link.Purpose
    /// Set while the link is dedicated.
    fileprivate var claim: DedicatedClaim?
  }

  private let upstream: UpstreamID
  private let table: LinkTable
  /// Shared links.
  private var groups: [LinkGroupKey: [Link]] = [:]
  private(set) var groupsCheckedMilliseconds: Int64 = 0
  private(set) var spares: [Link] = []
  /// The link that measures replication progress, created on first use.
  private(set) var barrier: Link?
  /// The write link that a client moved to last.
  var writeLink: Link?
  var databases = Databases()
  /// Why the last new connection to the master was not ready; nil once one is.
  var refusal: String?
  /// The last failure to establish a link for the configured databases; nil after a success.
  var problem: ConnectionProblem?
  /// Whether such a link has ever been established.
  var hasConnected = false

  /// How many links are spare, ready or not.
  private(set) var spareCount = 0
  private(set) var dedicated = DedicatedUsage()
  private(set) var hasDedicated = false
  /// When the master was last replaced, if ever.
  private(set) var switchedMilliseconds: Int64?

  init(upstream: UpstreamID, table: LinkTable) {
    self.upstream = upstream
    self.table = table
  }

  var all: some Sequence<Link> {
    table.all.lazy.filter { [upstream] in $0.upstream.id == upstream }
  }

  func has(_ link: Link) -> Bool { table[slot: link.slot] === link }

  mutating func make(_ purpose: Link.Purpose, for owner: Upstream) -> Link {
    let link = table.insert {
      Link(slot: $0, assignment: Assignment(purpose: purpose), upstream: owner)
    }
    switch purpose {
    case .spare: spareCount += 1
    case .barrier: barrier = link
    case .shared, .dedicated: break
    }
    return link
  }

  mutating func remove(_ link: Link) {
    guard has(link) else { return }
    switch link.purpose {
    case .spare: spareCount -= 1
    case .dedicated: endAssignment(link)
    case .shared, .barrier: break
    }
    spares.removeAll { $0 === link }
    table.remove(link)
  }

  // MARK: Shared

  var groupCount: Int { groups.keys.count { !$0.isForWrites } }

  func group(_ key: LinkGroupKey) -> [Link]? { groups[key] }

  mutating func addGroup(_ key: LinkGroupKey, count: Int, for owner: Upstream) {
    groups[key] = (0..<count).map { _ in make(.shared(key), for: owner) }
  }

  mutating func removeGroup(_ key: LinkGroupKey) -> [Link] {
    let links = groups.removeValue(forKey: key) ?? []
    for link in links { table.remove(link) }
    if links.first === writeLink { writeLink = nil }
    return links
  }

  /// Removes the groups on which nothing is in flight, except those in `used`; returns their links.
  mutating func takeIdleGroups(but used: Set<LinkGroupKey>, at now: Int64) -> [Link] {
    groupsCheckedMilliseconds = now
    let idle = groups.filter { key, links in
      !used.contains(key)
        && links.allSatisfy {
          $0.queue.isEmpty && $0.deferred.isEmpty && $0.staleConnections.isEmpty
        }
    }
    return idle.keys.flatMap { removeGroup($0) }.sorted { $0.slot < $1.slot }
  }

  /// Whether a connection has selected the database, or need not select it.
  func isSelectable(_ key: LinkGroupKey) -> Bool {
    databases.isSelectable(key.database) || groups[key]?.contains(where: \.isReady) ?? false
  }

  /// If the database has never been selected, only the group's first link may connect, so that a
  /// refusal costs one connection.
  func mayConnect(_ link: Link) -> Bool {
    guard case .shared(let key) = link.purpose else { return true }
    return databases.isSelectable(key.database) || groups[key]?.first === link
  }

  /// Returns a less busy link for an idle client, so that it does not wait behind a large reply or
  /// a long pipeline. Returns nil if a stale connection could still execute one of its commands.
  func lessBusy(than link: Link, in key: LinkGroupKey) -> Link? {
    guard link.isReady, link.staleConnections.isEmpty, let group = groups[key], group.count > 1
    else {
      return nil
    }
    return group.first {
      $0.isReady && !$0.isBusy && $0.staleConnections.isEmpty && $0.deferred.isEmpty
    }
  }

  // MARK: Dedicated

  /// After a failover, the pool grows by one connection per interval. All hosts reach the new
  /// master simultaneously, and each connection that it accepts delays requests.
  static let growthMilliseconds: Int64 = 2000

  /// Restarts the pool's growth for a new master. The old master's links are already closed.
  mutating func switched(at now: Int64) {
    switchedMilliseconds = now
    for link in all where link.purpose == .spare && link.state == .idle { remove(link) }
  }

  /// How many links, spare or dedicated, are kept for dedicated use now.
  func poolSize(of sparesMax: Int, at now: Int64) -> Int {
    guard let switchedMilliseconds else { return sparesMax }
    return min(sparesMax, 1 + Int((now - switchedMilliseconds) / Self.growthMilliseconds))
  }

  mutating func addSpare(_ link: Link) { spares.append(link) }

  mutating func removeSpare(_ link: Link) { spares.removeAll { $0 === link } }

  /// Removes a spare link, preferring one with the client's database and version.
  mutating func takeSpare(for key: LinkGroupKey? = nil) -> Link? {
    guard let key, let index = spares.lastIndex(where: { $0.prepared == key }) else {
      return spares.popLast()
    }
    return spares.remove(at: index)
  }

  mutating func assign(_ link: Link, to client: Client) {
    link.assignment.purpose = .dedicated(client.id)
    link.assignment.claim = DedicatedClaim(client)
    client.pinned.attached(to: link.id)
    spareCount -= 1
    dedicated.add(1, to: DedicatedClaim(client))
    hasDedicated = true
  }

  mutating func takeBack(_ link: Link) {
    guard has(link), case .dedicated = link.purpose else { return }
    endAssignment(link)
    link.assignment.purpose = .spare
    spareCount += 1
  }

  private mutating func endAssignment(_ link: Link) {
    if let claim = link.assignment.claim.take() { dedicated.add(-1, to: claim) }
  }
}

/// The links of all of a worker's upstreams, by id. A ``LinkPool`` adds and removes them.
final class LinkTable {
  private var links: [Link?] = []
  /// Numbers the connections, so that no two have the same id even if they share an index.
  private var connectionCount: UInt32 = 0

  var all: some Sequence<Link> { links.lazy.compactMap { $0 } }

  subscript(_ id: LinkID) -> Link? {
    guard id.slot < links.count, let link = links[id.slot], link.id == id else { return nil }
    return link
  }

  subscript(slot slot: Int) -> Link? { links[slot] }

  /// Gives a link's next connection its number.
  func number(_ link: Link) {
    connectionCount &+= 1
    link.connection = connectionCount
  }

  fileprivate func insert(_ make: (Int) -> Link) -> Link {
    let link = make(links.firstIndex { $0 == nil } ?? links.count)
    if link.slot == links.count { links.append(link) } else { links[link.slot] = link }
    return link
  }

  fileprivate func remove(_ link: Link) { links[link.slot] = nil }
}
