// SPDX-License-Identifier: Apache-2.0
import RESP

// If a failover loses the revocation of unnamed sessions, another host can adopt them before the
// retry. The retry therefore covers their copies too.

extension PendingRevocation {
  /// This revocation of unnamed sessions, and that of their copies in `namespace`.
  func includingCopies(in namespace: Namespace) -> [PendingRevocation] {
    let user = epoch?.user ?? user
    guard !Namespace(ofUser: user).isNamed else { return [self] }
    var original = self
    var copies = PendingRevocation(
      members: members.compactMap { IndexEntry(member: $0).stored }
        .map { IndexMember.session(namespace.stored(unnamed: $0)) },
      delayMilliseconds: delayMilliseconds, hasPlainIDs: hasPlainIDs)
    if !user.isEmpty { copies.user = namespace.stored(unnamedUser: user) }
    if epoch != nil { original.adoptingUser = copies.user }
    return copies.isRetryable ? [original, copies] : [original]
  }
}

extension Procedure {
  /// Repeats an unnamed user's lost logout for the adopting user. It writes no marker, so that
  /// later unnamed logins can still be adopted.
  ///
  /// - Parameter user: ``PendingRevocation/adoptingUser``. Nothing happens if it is empty.
  mutating func logOutCopies(
    of logout: PendingRevocation.Epoch, adoptedBy user: [UInt8], then next: @escaping Next
  ) -> SessionStep {
    guard !user.isEmpty else { return next(&self) }
    return readEpochs(of: user) { work, _ in
      guard let former = work.flow.epochs.ofUser, !former.isEmpty else { return next(&work) }
      let change = PendingRevocation.Epoch(
        user: user, former: former, current: work.flow.epochs.successor(nonce: logout.current),
        spared: logout.spared.isEmpty ? [] : Namespace(ofUser: user).stored(unnamed: logout.spared))
      return work.repeatLogout(change) { $0.afterReplication(then: next) }
    }
  }
}
