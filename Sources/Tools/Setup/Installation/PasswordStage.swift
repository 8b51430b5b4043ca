// SPDX-License-Identifier: Apache-2.0

/// How far a host is in a rotation. It accepts every generation of passwords from ``oldest`` on,
/// and logs in with ``used``.
///
/// Each installation advances only as far as the running servers allow, so no order of
/// installations, skipped host or second rotation can lock anyone out.
struct PasswordStage: Equatable {
  /// What one server accepts and uses.
  struct Report {
    var newest: Int
    /// Only nodes report this, and only to `admin`. Nodes are the last part of a host to change.
    var stage: PasswordStage?
  }

  var oldest: Int
  var used: Int

  /// - Parameters:
  ///   - current: Nil on a blank host.
  ///   - servers: The servers that answer, including this host's.
  ///   - isComplete: Whether those are all servers.
  ///   - apps: The generations that the connected app hosts use.
  static func next(
    after current: PasswordStage?, newest: Int, servers: [Report], isComplete: Bool, apps: [Int]
  ) -> PasswordStage {
    let acceptedByAll = servers.map(\.newest).min()
    let stages = servers.compactMap(\.stage)
    guard let current else {
      // A silent server may lack the newest generation, but has every generation that another
      // server uses.
      let used = stages.map(\.used).max() ?? acceptedByAll ?? newest
      return PasswordStage(oldest: stages.map(\.oldest).min() ?? used, used: used)
    }
    guard isComplete, let acceptedByAll else { return current }
    let needed = (stages.map(\.used) + apps).reduce(current.used, min)
    return PasswordStage(
      oldest: max(current.oldest, needed), used: max(current.used, acceptedByAll))
  }
}
