// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// What the I/O layer is asked to do.
package enum Action: Equatable, Sendable {
  /// Connect to Redis; answer with ``Worker/linkConnected(_:credentials:nowMilliseconds:)`` or
  /// ``Worker/linkClosed(_:event:nowMilliseconds:)``.
  case connect(LinkID, NodeAddress)
  /// Close a connection to Redis immediately, with linger 0; no event follows.
  case closeLink(LinkID)
  /// Close a client's connection once its replies are written.
  case closeClient(ClientID)
  /// Close a client's connection immediately.
  case abortClient(ClientID)
  /// Stop accepting input from a client. Read what it has sent, then call
  /// ``Worker/clientInputEnded(_:nowMilliseconds:)``.
  case endInput(ClientID)
  /// Shut down the output of an idle client, and close its connection a moment later. Do nothing if
  /// it has just sent something; the worker asks again.
  case takeLeave(ClientID)
  /// Pass a client's connection to the new process, with the state from
  /// ``Worker/handOver(_:hasUnreadInput:)``. Do nothing while it has unread replies; the worker
  /// asks again.
  case handOver(ClientID)
  /// Pause or resume reading from a client.
  case setReading(ClientID, Bool)
  /// Tell the control plane what a link saw.
  case report(LinkReport)
  /// Enforce this revocation in all other workers too, and across a restart.
  case deny(PendingRevocation)
  /// Stop enforcing this revocation, because the master and a replica have it.
  case allow(PendingRevocation)
  /// Compress the data of a client's next command, outside of the worker's thread; answer with
  /// ``Worker/packed(_:command:_:nowMilliseconds:)``.
  case pack(ClientID, command: UInt64, [UInt8])
  /// Ask the host's lock queue.
  case lock(HostAsk)
  /// Ask the operator's console.
  case console(HostAsk)
  /// Tell the lock queue that a client's framework has taken a lock by its own driver.
  case driverLock(ClientID, Peer?, HeldLock)
  /// Tell the lock queue that a client holds a lock from the old process.
  case handedOverLock(ClientID, Peer?, HeldLock)
  /// Tell the lock queue that a driver has freed this lock.
  case driverFreed(LockName)
  /// Tell the lock queue what Redis has replied to its call.
  case callAnswered(ticket: UInt64, RESPValue)
  /// Tell the lock queue that a client which has used locks is gone and has not read the answer to
  /// its last command.
  case answerUnread(ClientID, position: UInt64)
  /// Tell the lock queue that a client which has used locks is gone.
  case connectionGone(ClientID)
  /// Tell the lock queue that no command of this disconnected client can still reach Redis. This is
  /// not sent during a shutdown, so that the client's locks are kept.
  case connectionSettled(ClientID)
  /// Tell the lock queue that no command of this process, which is gone, can still reach Redis from
  /// this worker.
  case processSettled(UInt64)
  /// Tell the host why Redis refuses a configured database, or with nil that it allows it again.
  case database(Int, refusal: String?)
  /// Log an event about clients.
  case note(WorkerNote)
  /// Log an event of a session command. `leftOut` counts the events suppressed since the last one.
  case sessionNote(SessionNote, leftOut: Int)
  /// Report what the failover of this number has done to requests so far.
  case figures(UInt64, FailoverFigures)
}
