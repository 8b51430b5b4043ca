// SPDX-License-Identifier: Apache-2.0
import Proxy
import Sessions
import Testing

@testable import Gateway

@Suite struct HostLocksTests {
  /// A parent has connected and ended, and its child takes the lock. No process has this id.
  @Test func driverLockOnInheritedConnectionHasConnectionScope() {
    let locks = HostLocks(LockConfiguration(), sessions: SessionConfiguration())
    let client = ClientID(slot: 0, serial: 1)
    var lock = HeldLock(
      name: LockName([1], database: 0), token: [2], expiryMilliseconds: .max / 2,
      isConnectionScope: false)
    locks.driverTook(lock, client, Peer(pid: .max, uid: 0, gid: 0), isInherited: false, from: 0)
    lock.isConnectionScope = true
    #expect(locks.held(by: client, from: 0) == [lock])
  }
}
