// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// A client's command, or a step of its session command, while shards execute its parts.
final class ClusterRequest {
  enum Receiver {
    /// The client gets the merged reply.
    case client(ReplyMerge, isSilent: Bool, isWrite: Bool)
    /// The replies decide the next step of the client's rename.
    case rename(CrossSlotRename, isSilent: Bool)
    /// The run gets one reply for each request of its call, merged from this many parts.
    case call(SessionRun, [(merge: ReplyMerge, partCount: Int)])
    /// The run learns whether replicas have confirmed on every shard.
    case confirmation(SessionRun)
    /// The reply decides whether this script's redirect was real.
    case probe(of: ClusterPart)
  }

  let owner: ClientID
  /// The position in the owner's reply order.
  let position: UInt64
  let receiver: Receiver
  let deadlineMilliseconds: Int64
  /// The bytes that are charged to the owner until the request is answered.
  var keptBytes = 0
  /// The target of a part that had to wait. A redirect that is followed immediately is no wait.
  var awaitedTarget: ClusterTarget?
  private(set) var replies: [[UInt8]]
  private(set) var replyBytes = 0
  private var missingCount: Int

  init(
    of owner: ClientID, at position: UInt64, _ receiver: Receiver, partCount: Int,
    deadlineMilliseconds: Int64
  ) {
    self.owner = owner
    self.position = position
    self.receiver = receiver
    self.deadlineMilliseconds = deadlineMilliseconds
    replies = Array(repeating: [], count: partCount)
    missingCount = partCount
  }

  var run: SessionRun? {
    switch receiver {
    case .call(let run, _), .confirmation(let run): run
    case .client, .rename, .probe: nil
    }
  }

  /// Returns whether all parts have their replies now.
  func record(_ reply: [UInt8], at index: Int) -> Bool {
    replies[index] = reply
    replyBytes += reply.count
    missingCount -= 1
    return missingCount == 0
  }
}

/// The part of a request that one shard executes.
final class ClusterPart {
  enum Payload {
    case command([UInt8])
    /// The commands from `MULTI` to `EXEC`, and how many they are.
    case transaction([UInt8], count: Int)
    case call(RedisCall)
    /// A wait for a replica.
    case confirmation(timeoutMilliseconds: Int64)

    /// How many commands of an app it contains.
    var commandCount: Int {
      switch self {
      case .command: 1
      case .transaction(_, let count): count
      case .call, .confirmation: 0
      }
    }
  }

  /// The lane that a redirect has named.
  struct Destination: Hashable {
    let shard: Int
    /// Whether the shard is still importing the slot, so that the command must follow `ASKING`.
    var isAsking = false
  }

  enum State {
    case sent
    /// A script has answered with this redirect, which could be the script's own reply.
    case probing([UInt8])
    /// Not executed, and waiting to be sent again. A nil destination means the slot's owner.
    case parked(Destination?, retryMilliseconds: Int64, reason: String)
    case done
  }

  let request: ClusterRequest
  let index: Int
  let target: ClusterTarget
  let payload: Payload
  var lanePurpose: Lane.Purpose
  var state = State.sent
  /// See ``CommandPlan/Part/hasSeveralKeys``.
  var hasSeveralKeys = false
  /// The reply if the shard is down. Without one, the part waits for the shard.
  var fallback: [UInt8]?
  var readsGlobalEpoch = false
  /// How many times it was parked.
  var attempts = 0
  var wasSent = false
  /// When it was last retried; nil during the first attempt.
  var resentMilliseconds: Int64?
  /// Whether it is a script whose current attempt is directly followed by its probe.
  var isProbedAhead = false
  /// Whether an attempt on a lost connection may have been executed.
  var mayHaveRun = false
  /// Whether this is a call whose reply was held until the in-sync replicas had it.
  var isReplicated = false

  init(_ request: ClusterRequest, index: Int, _ target: ClusterTarget, _ payload: Payload) {
    self.request = request
    self.index = index
    self.target = target
    self.payload = payload
    lanePurpose = request.run == nil ? .commands : .calls
  }

  var isDone: Bool { if case .done = state { true } else { false } }

  /// Whether an app sent it, so that it must keep its order with others for the same keys.
  var isOrdered: Bool { lanePurpose != .calls }

  /// Nil unless the part is a single command of an app.
  var command: [UInt8]? { if case .command(let bytes) = payload { bytes } else { nil } }
}
