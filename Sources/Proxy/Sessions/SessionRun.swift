// SPDX-License-Identifier: Apache-2.0
import Sessions

/// A native command that is not answered yet. A class, so that its operation changes in place.
final class NativeRun {
  /// Where the command comes from.
  enum Purpose {
    /// A client, which gets the reply.
    case client(isSilent: Bool)
    /// The daemon: it makes certain that sessions stay ended, as a client was told.
    case end(PendingEnds.Attempt)
    /// The daemon: it does what a client's command has left, and nobody waits for that.
    case tidying
    /// The queue of locks: one call, whose reply it gets with this ticket.
    case call(ticket: UInt64)
    /// A client, and the host answers.
    case asked(isSilent: Bool)
  }

  /// What the command waits for.
  enum Wait {
    /// The reply to its call, which is in a link's queue or waits to be sent again.
    case reply
    /// A master, or the end of a fence: its next call is not sent yet.
    case master
    /// The confirmation that a replica has what the command wrote.
    case confirmation
    /// A time, in milliseconds.
    case time(Int64)
    /// The host: its queue of locks, or its console.
    case host
  }

  /// Decides what comes next; nil where that is decided outside of the shard.
  var operation: SessionOperation?
  let purpose: Purpose
  /// Nil where nothing of the same client may be sent before it is answered.
  let scope: SessionScope?
  /// The words of a command that the host answers.
  var arguments: [[UInt8]] = []
  /// The call that is under way, or is to be sent.
  var call: RedisCall?
  var wait = Wait.reply
  /// Of its arguments, which a later call is to carry.
  var keptBytes = 0
  /// Replies that have come to the reads right before the call; nil once the call was sent again
  /// without them.
  var leadReplies: Int?
  /// Until when it is tried; nil: nothing has held it up yet.
  var deadlineMilliseconds: Int64?
  /// The generation that the call's script was loaded in for this call.
  var loadedGeneration: UInt64?
  /// The generation of the master that had executed all its writes when it asked for replicas.
  var appliedGeneration: UInt64?
  /// The reply, while it waits for the host to save this revocation.
  var unsaved: (denial: PendingDenial, answer: SessionReply)?

  init(operation: SessionOperation?, purpose: Purpose, scope: SessionScope? = nil) {
    self.operation = operation
    self.scope = scope
    self.purpose = purpose
  }

  /// Whether its call stands on steps that the present master may lack.
  var isOutdated: Bool { operation?.isOutdated ?? false }

  /// Whether it goes through all keys.
  var isWalk: Bool { operation?.isWalk ?? false }

  /// Whether its next call is still to be sent, so that nothing of the same client may be sent
  /// before it.
  var isHeldBack: Bool {
    switch wait {
    case .reply, .confirmation: false
    case .master, .time, .host: true
    }
  }
}

extension RedisCall {
  /// The call's class as the data path names it.
  var replayClass: ReplayClass {
    switch replay {
    case .read: .read
    case .guarded: .guarded
    case .once: .once
    }
  }
}
