// SPDX-License-Identifier: Apache-2.0
import RESP

/// Epoch changes that no replica has confirmed. A new master may still have the old epoch, so this
/// host applies the change to every epoch that it reads.
package struct PendingEpochs: Sendable {
  /// By user and old epoch. The global epoch has an empty user.
  private var changes: [[[UInt8]]: PendingRevocation.Epoch] = [:]
  /// Logouts of users who had no epoch. They change no epoch, but they do refuse imports.
  private var withoutEpoch: Set<PendingRevocation.Epoch> = []

  package init() {}

  var isEmpty: Bool { changes.isEmpty }

  package mutating func add(_ change: PendingRevocation.Epoch) {
    guard !change.current.isEmpty else { return }
    if change.user.isEmpty || !change.former.isEmpty {
      changes[[change.user, change.former]] = change
    } else {
      withoutEpoch.insert(change)
    }
  }

  package mutating func remove(_ change: PendingRevocation.Epoch) {
    let key = [change.user, change.former]
    if changes[key]?.current == change.current { changes[key] = nil }
    withoutEpoch.remove(change)
  }

  /// Whether a logout of this user is pending, or one of all users if `user` is empty.
  func hasLogout(of user: [UInt8]) -> Bool {
    changes.values.contains { $0.user == user } || withoutEpoch.contains { $0.user == user }
  }

  /// Returns the pending logout that Redis lacks if it has these epochs.
  func unappliedLogout(_ epochs: Epochs) -> PendingRevocation.Epoch? {
    guard let user = epochs.user, let stored = epochs.storedOfUser else { return nil }
    return changes[[user, stored]]
  }

  /// Returns the epoch that is in force when Redis has `stored`.
  ///
  /// - Parameter session: The stored id that the command is about. A logout that spared this
  ///   session does not apply, because the master may not know that it was spared.
  func resolve(_ stored: [UInt8], of user: [UInt8], session: [UInt8]? = nil) -> [UInt8] {
    var (epoch, inForce) = (stored, stored)
    // The bound guards against a cycle in a damaged state file.
    for _ in 0..<changes.count {
      guard let change = changes[[user, epoch]] else { break }
      epoch = change.current
      if change.spared != session { inForce = epoch }
    }
    return inForce
  }

  /// The epochs that pending changes replaced before `change`.
  func epochs(before change: PendingRevocation.Epoch) -> Set<[UInt8]> {
    var found: Set<[UInt8]> = []
    var epoch = change.former
    while let earlier = changes.values.first(where: {
      $0.user == change.user && $0.current == epoch
    }),
      found.insert(earlier.former).inserted
    {
      epoch = earlier.former
    }
    return found
  }

  func apply(to epochs: inout Epochs, session: [UInt8]?) {
    let global = resolve(epochs.global.value ?? [], of: [])
    if !global.isEmpty { epochs.global.value = global }
    if let user = epochs.user, let stored = epochs.ofUser {
      epochs.storedOfUser = stored
      epochs.ofUser = resolve(stored, of: user, session: session)
    }
  }

  /// Returns the epochs in force for one of several sessions that a command examines.
  func adjust(_ epochs: Epochs, for session: [UInt8]?) -> Epochs {
    guard let user = epochs.user, let stored = epochs.storedOfUser else { return epochs }
    var adjusted = epochs
    adjusted.ofUser = resolve(stored, of: user, session: session)
    return adjusted
  }
}

extension Procedure {
  /// Writes a pending logout's marker again. This precedes the epoch change, so an import either
  /// sees the marker or creates its session in the epoch that is about to be replaced.
  mutating func restoreMarker(of logout: PendingRevocation.Epoch, then next: @escaping Next)
    -> SessionStep
  {
    let user = logout.user
    // A login that the failover has lost may have created the user's former epoch.
    let call = RedisCall(
      UserScript.markAgain,
      [
        user.isEmpty ? keys.globalEpoch : keys.epoch(ofUser: user), keys.logoutMarker(ofUser: user),
      ],
      [user.isEmpty ? [] : logout.current, event(for: logout), logout.former])
    return run(call) { work, _ in next(&work) }
  }

  /// Repeats the epoch change of a user's pending logout if Redis still has the former epoch.
  mutating func repeatLogout(_ logout: PendingRevocation.Epoch, then next: @escaping Next)
    -> SessionStep
  {
    guard !logout.spared.isEmpty else { return replaceEpoch(logout, then: next) }
    return readEpochs(of: logout.user) { work, _ in
      let epochs = work.flow.epochs
      guard epochs.storedOfUser ?? epochs.ofUser == logout.former else { return next(&work) }
      let keeping = work.context.keeping(
        logout.spared, of: logout.user, Epochs(ofUser: logout.former), for: logout.current,
        insists: true)
      return work.run(keeping) { work, answer in
        answer.word == .wait ? .contended : work.replaceEpoch(logout, then: next)
      }
    }
  }

  private mutating func replaceEpoch(_ logout: PendingRevocation.Epoch, then next: @escaping Next)
    -> SessionStep
  {
    let call = RedisCall(
      UserScript.logoutAgain, [keys.epoch(ofUser: logout.user)],
      [logout.former, logout.current, [], event(for: logout)])
    let settling = context.settling(logout.spared, of: logout.user, by: logout.current)
    return run(call) { work, _ in
      work.send(logout.spared.isEmpty ? [] : [settling]) { work, _ in next(&work) }
    }
  }

  private func event(for logout: PendingRevocation.Epoch) -> [UInt8] {
    let spared = logout.spared.isEmpty ? [] : IndexMember.session(logout.spared)
    return context.events.user(logout.user, sparing: spared)
  }

  /// Continues unless Redis still has one of the `earlier` epochs. A retry that overtook an earlier
  /// logout's retry would change nothing, so it fails and runs again later.
  mutating func requireEpoch(
    notIn earlier: Set<[UInt8]>, at key: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    guard !earlier.isEmpty else { return next(&self) }
    return send([.command("GET", [key])]) { work, replies in
      earlier.contains(replies[0].bulk ?? []) ? .contended : next(&work)
    }
  }
}
