// SPDX-License-Identifier: Apache-2.0

// What is known of one lock: who holds it, who waits, what is under way.
extension LockTable {
  /// A lock that this host holds.
  struct Holder {
    let token: [UInt8]
    let owner: LockOwner
    let client: LockClient
    var expiryMilliseconds: Int64
    /// It was not given here: others may have freed it, or have it by now. Redis is asked as if
    /// another host held it.
    var isHearsay = false
  }

  /// Someone who wants a lock.
  struct Waiter {
    let client: LockClient
    let owner: LockOwner
    /// The random part of its token.
    var secret: [UInt8]
    let ttlMilliseconds: Int64
    let beganMilliseconds: Int64
    let deadlineMilliseconds: Int64
    /// It does not wait: the next answer decides.
    var isImmediate: Bool
    /// It would wait if the daemon went on.
    let isPatient: Bool
    var attemptsLeft: Int64
  }

  /// What is to be done to a lock before others are let in.
  enum Task {
    case extend(LockClient, token: [UInt8], milliseconds: Int64)
    /// Without a client: a lock of one who is gone. Tried until its time would be over.
    case release(LockClient?, token: [UInt8], untilMilliseconds: Int64)

    /// Whether it is to be tried at once, whatever came before.
    var isAsked: Bool {
      switch self {
      case .extend: true
      case .release(let client, _, _): client != nil
      }
    }

    func frees(_ holder: Holder) -> Bool {
      switch self {
      case .extend: false
      case .release(_, let token, _): token == holder.token
      }
    }
  }

  /// The call under way.
  struct Attempt {
    var ticket: UInt64 = 0
    /// When it was asked: Redis counts a lock's time from then on, however late the answer comes.
    let beganMilliseconds: Int64
    /// What it frees, and for whom.
    let task: Task?
    /// Whom it is to give the lock.
    var waiter: Waiter?
    /// Whether that one gives way to other hosts.
    let isYielding: Bool
    /// How often it was led on to the lock of its session's next id.
    var hops = 0
    /// One of these ids is over: it frees and extends what is held, and takes nothing.
    var isLate = false
    /// The waiter is gone, or has waited long enough.
    var isWaiterGone = false
  }

  /// A lock by its key.
  struct Entry {
    var holder: Holder?
    var waiters: [Waiter] = []
    var tasks: [Task] = []
    var attempt: Attempt?
    /// Not before this time, where another host holds it or Redis could not be asked.
    var pauseMilliseconds: Int64 = .min
    var failures = 0
    /// How often in a row it went from one client of this host to the next.
    var handOvers = 0
    /// Until when another host holds it, as far as is known.
    var foreignMilliseconds: Int64?
    /// Processes and connections by which it is found, and the time (``LockIndex``).
    var owners: [LockOwner] = []
    var notedMilliseconds = Int64.max

    /// When time has something to do with it; nil: never.
    var dueMilliseconds: Int64? {
      var due = holder?.expiryMilliseconds ?? .max
      for waiter in waiters where !waiter.isImmediate {
        due = min(due, waiter.deadlineMilliseconds)
      }
      if let attempt {
        if let waiter = attempt.waiter, !attempt.isWaiterGone, !waiter.isImmediate {
          due = min(due, waiter.deadlineMilliseconds)
        }
      } else if pauseMilliseconds > .min, !waiters.isEmpty || !tasks.isEmpty {
        due = min(due, pauseMilliseconds)
      }
      return due == .max ? nil : due
    }

    /// Until when it is held, here or elsewhere; nil: not known, or not held.
    var heldUntilMilliseconds: Int64? { holder?.expiryMilliseconds ?? foreignMilliseconds }

    /// `LOCKBUSY` would be a guess until Redis has answered. Expired waiters therefore stay
    /// for that answer, like those without `WAIT`.
    mutating func keepExpiredWaitersUntilAnswered(_ now: Int64) {
      guard attempt != nil, holder?.isHearsay ?? true, failures == 0 else { return }
      if attempt?.waiter?.deadlineMilliseconds ?? .max <= now {
        attempt?.waiter?.isImmediate = true
      }
      for index in waiters.indices where waiters[index].deadlineMilliseconds <= now {
        waiters[index].isImmediate = true
      }
    }

    var isIdle: Bool { holder == nil && waiters.isEmpty && tasks.isEmpty && attempt == nil }
  }
}
