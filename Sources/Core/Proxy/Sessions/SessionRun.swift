// SPDX-License-Identifier: Apache-2.0
import Sessions

/// An unanswered session command. It is a class so that its operation can change in place.
final class SessionRun {
  enum Purpose {
    case client(isSilent: Bool)
    /// A retry of a revocation that a client has already seen acknowledged.
    case end(RevocationRetries.Attempt)
    /// Background cleanup after a client's command.
    case cleanup
    /// The check of a new master's key format.
    case keyFormat
    /// One call of the lock queue, which gets the reply with this ticket.
    case call(ticket: UInt64)
    /// A client's command that the host answers.
    case asked(isSilent: Bool)
    /// The session read that belongs to a client's request for a lock or a turn.
    case readAhead(ReadAhead)
    /// One shard's part of a step of another run, in a cluster.
    case part(ClusterPart)
  }

  enum Wait {
    /// The reply to its call, which is in a link's queue or waits to be retried.
    case reply
    /// A master, or the end of a fence: its next call is not sent yet.
    case master
    /// The confirmation that a replica has what the command wrote.
    case confirmation
    case time(Int64)
    /// The host's lock queue or console.
    case host
  }

  /// A shard that has answered the command's calls.
  struct ShardUse {
    /// The generation of its master.
    let generation: UInt64
    /// The last step with a call that its in-sync replicas have confirmed, or 0.
    var replicatedStep = 0
  }

  /// Decides the next step; nil if that happens outside the worker.
  var operation: SessionOperation?
  let purpose: Purpose
  /// Nil if the client's later commands must wait for the reply.
  let scope: SessionScope?
  var arguments: [[UInt8]] = []
  var call: RedisCall?
  var wait = Wait.reply
  /// Whether its last call needs the link for large calls.
  var isIsolated = false
  /// Bytes of arguments that are kept for a later call.
  var keptBytes = 0
  /// How many of the reads before the call are answered; nil once the call was retried without
  /// them.
  var leadReplies: Int?
  /// Nil until something delays the command.
  var deadlineMilliseconds: Int64?
  /// Since when, in milliseconds, and why its next call could not be sent.
  var delay: (since: Int64, reason: WaitTimes.Reason)?
  /// The generation that the call's script was loaded in for this call.
  var loadedGeneration: UInt64?
  /// The generation of the master that had executed all its writes when it asked for replicas.
  var appliedGeneration: UInt64?
  /// The generation of the master whose in-sync replicas have everything that this command's calls
  /// have read or written. A master replicates in order, so the round that confirmed the last call
  /// covers the earlier ones too.
  var replicatedGeneration: UInt64?
  /// The master that was sent its latest write. A command that has begun to write finishes there.
  var writtenMaster: (upstream: UpstreamID, generation: UInt64)?
  /// The reply, while it waits for the host to save this revocation.
  @Rare var unsaved: (revocation: PendingRevocation, answer: SessionReply)?
  /// For a lock command, the read that was started with it.
  @Rare var readAhead: ReadAhead?
  /// For a command that opens a session, its progress.
  @Rare var opening: SessionOpening?
  /// For a command that opens a session with its lock, the user that the read has found.
  @Rare var lockUser: LockUser?
  /// Whether the host lists this save as waiting for a lock.
  var isListedAsWaiter = false
  /// The refusal of a save, while the host names the lock's holder.
  @Rare var refusal: SessionIncident?
  /// The reply to a `SESSION.SET` or an opening, while the host releases the lock.
  @Rare var savedReply: SessionReply?
  /// In a cluster: the shards that have answered the command's calls.
  var shards: [Int: ShardUse] = [:]
  /// In a cluster: how many steps with calls the command has begun.
  var stepCount = 0
  /// In a cluster: for each shard, the last step with a call that was not confirmed.
  var unconfirmedSteps: [Int: Int] = [:]
  /// The same for calls that write.
  var unconfirmedWriteSteps: [Int: Int] = [:]
  /// In a cluster: one of those shards has had a failover since it answered.
  var hasLostMaster = false
  /// In a cluster: it may have missed a key, because the key's slot was half open.
  var usedHalfOpenSlot = false
  /// In a cluster: the command, if it must run again after using a half-open slot.
  var revocation: PostponedRevocations.Command?

  init(operation: SessionOperation?, purpose: Purpose, scope: SessionScope? = nil) {
    self.operation = operation
    self.scope = scope
    self.purpose = purpose
  }

  /// The run that this one is a part of, or else itself.
  var origin: SessionRun {
    if case .part(let part) = purpose { part.request.run ?? self } else { self }
  }

  /// Its call, a write, may have been executed on a connection that was then lost.
  func writeReplyWasLost() {
    origin.operation?.writeReplyWasLost()
    if case .part(let part) = purpose { part.mayHaveRun = true }
  }

  /// Whether its call builds on steps that the current master may lack.
  var isOutdated: Bool { origin.operation?.isOutdated ?? false }

  /// Whether the current call is a write that must not be sent before its required version is
  /// checked again.
  var needsVersionCheck: Bool {
    call?.isWrite == true && origin.operation?.needsVersionCheck == true
  }

  /// Whether the current call is answered with a null instead of being sent.
  var mustRebuildCall: Bool { isOutdated || needsVersionCheck }

  /// Whether it scans all keys.
  var isKeyspaceScan: Bool { operation?.isKeyspaceScan ?? false }

  /// Whether its next call is unsent, so that the client's later commands must wait.
  var hasUnsentCall: Bool {
    switch wait {
    case .reply, .confirmation: false
    case .master, .time: true
    case .host: opening == nil
    }
  }
}

extension RedisCall {
  var replayClass: ReplayClass {
    switch replay {
    case .read: .read
    case .guarded: .guarded
    case .once: .once
    }
  }
}
