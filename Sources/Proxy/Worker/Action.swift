// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// What the I/O layer is asked to do.
public enum Action: Equatable, Sendable {
  /// Connect to Redis; answer with ``Shard/linkConnected(_:credentials:nowMilliseconds:)`` or
  /// ``Shard/linkClosed(_:event:nowMilliseconds:)``.
  case connect(LinkID, NodeAddress)
  /// Close a connection to Redis at once, with linger 0; no event follows.
  case closeLink(LinkID)
  /// Close a client's connection once its replies are written.
  case closeClient(ClientID)
  /// Close a client's connection at once.
  case abortClient(ClientID)
  /// Let a client send nothing more. Read what it has sent, then call
  /// ``Shard/clientInputEnded(_:nowMilliseconds:)``.
  case endInput(ClientID)
  /// Tell a client between two requests that nothing more comes, and close its connection a moment
  /// later. Does nothing where it has just sent something; the shard asks again.
  case takeLeave(ClientID)
  /// Give a client's connection to the next daemon, with what
  /// ``Shard/handOver(_:hasUnreadInput:)`` says of it. Does nothing while the client reads too
  /// little of its replies; the shard asks again.
  case handOver(ClientID)
  /// Stop or go on reading from a client.
  case setReading(ClientID, Bool)
  /// Tell the control plane what a link saw.
  case report(LinkReport)
  /// Deny these sessions in every other shard too, and across a restart.
  case deny(PendingDenial)
  /// Stop denying these sessions: Redis and a replica know that they have ended.
  case allow(PendingDenial)
  /// Compress the data of a client's next command, outside of the shard's thread; answer with
  /// ``Shard/packed(_:command:_:nowMilliseconds:)``.
  case pack(ClientID, command: UInt64, [UInt8])
  /// Ask the host's queue of locks.
  case lock(HostAsk)
  /// Ask the operator's console.
  case console(HostAsk)
  /// Tell the queue of locks that a client's framework has taken a lock by its own driver.
  case driverLock(ClientID, Peer?, HeldLock)
  /// Tell the queue of locks that a client holds a lock from the daemon before.
  case handedOverLock(ClientID, Peer?, HeldLock)
  /// Tell the queue of locks that a driver has freed this lock.
  case driverFreed(LockName)
  /// Tell the queue of locks what Redis has replied to its call.
  case callAnswered(ticket: UInt64, RESPValue)
  /// Tell the queue of locks that a client which has used locks is gone and has not read the answer
  /// to its last command.
  case answerUnread(ClientID, position: UInt64)
  /// Tell the queue of locks that a client which has used locks is gone.
  case connectionGone(ClientID)
  /// Tell the queue of locks that no command of this client, which is gone, can reach Redis any
  /// more. Not said of a client that goes while the daemon stops: its locks are kept.
  case connectionSettled(ClientID)
  /// Tell the queue of locks that no command of this process, which is gone, can reach Redis from
  /// this shard any more.
  case processSettled(UInt64)
  /// Tell the host why Redis refuses to select a database that the settings name; nil: Redis allows
  /// it again.
  case database(Int, refusal: String?)
  /// Write a note about clients to the log.
  case note(ShardNote)
  /// Write a note about a native command to the log. `leftOut`: how many such notes were left out
  /// since the last one.
  case sessionNote(SessionNote, leftOut: Int)
  /// Report what the failover of this number has done to requests so far.
  case figures(UInt64, FailoverFigures)
}
