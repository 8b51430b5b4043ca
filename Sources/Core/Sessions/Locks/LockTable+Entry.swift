// SPDX-License-Identifier: Apache-2.0

extension LockTable {
  /// The client of this host that holds a lock.
  struct Holder {
    let token: [UInt8]
    let owner: LockOwner
    let client: LockClient
    var expiryMilliseconds: Int64
    /// The lock may have changed hands unnoticed, because this table did not grant it or did so a
    /// while ago. Redis is asked as if another host held it.
    var isExternal = false
    /// When ``isExternal`` begins to apply. The token may have been released through another host.
    var trustedUntilMilliseconds = Int64.max
    var renewal: Renewal?
    var route: String?
    /// Nil unless this table granted the lock.
    var grantedMilliseconds: Int64?

    /// A suffix for the error of a refused request. Empty if the route is unknown.
    func summary(_ now: Int64) -> String {
      route.map { "; \($0) took it \(now - (grantedMilliseconds ?? now)) ms ago" } ?? ""
    }

    /// Whether the lock ends when this owner is gone. A connection's lock also ends with its
    /// process, because a child process can keep the connection open.
    func ends(with departed: LockOwner) -> Bool {
      departed == owner || !client.isInherited && departed == client.process.map { .process($0) }
    }
  }

  /// When the daemon extends a lock for a holder that cannot, such as a PHP request.
  struct Renewal {
    let ttlMilliseconds: Int64
    let untilMilliseconds: Int64
    let dueMilliseconds: Int64

    /// Returns nil if the time has passed.
    init?(ttlMilliseconds: Int64, untilMilliseconds: Int64, after now: Int64) {
      self.ttlMilliseconds = ttlMilliseconds
      self.untilMilliseconds = untilMilliseconds
      // A third of the TTL leaves time for a second attempt.
      dueMilliseconds = now + max(100, ttlMilliseconds / 3)
      guard dueMilliseconds <= untilMilliseconds else { return nil }
    }
  }

  /// A client that has requested a lock.
  struct Waiter {
    let client: LockClient
    let owner: LockOwner
    /// The random part of its token.
    var secret: [UInt8]
    let ttlMilliseconds: Int64
    let beganMilliseconds: Int64
    let deadlineMilliseconds: Int64
    /// Redis' next reply is final for this waiter.
    var isImmediate: Bool
    /// The client passed `WAIT`, even if a shutdown prevents waiting.
    let wantsToWait: Bool
    var attemptsLeft: Int64
    var renewalMilliseconds: Int64 = 0
    var route: String?
    var hasHadExtraAttempt = false

    func owns(_ token: [UInt8]?) -> Bool {
      token?.starts(with: secret + [UInt8(ascii: ":")]) ?? false
    }
  }

  /// An operation that runs before any waiter's attempt.
  enum Task {
    /// Without a client, it is a renewal.
    case extend(LockClient?, token: [UInt8], milliseconds: Int64)
    /// Without a client, it releases an abandoned lock, and is retried until that would expire.
    case release(LockClient?, token: [UInt8], untilMilliseconds: Int64, skipsWait: Bool = false)

    /// A client's task runs immediately, regardless of any backoff.
    var hasClient: Bool {
      switch self {
      case .extend(let client, _, _), .release(let client, _, _, _): client != nil
      }
    }

    var isRenewal: Bool { if case .extend(nil, _, _) = self { true } else { false } }

    func frees(_ holder: Holder) -> Bool {
      switch self {
      case .extend: false
      case .release(_, let token, _, _): token == holder.token
      }
    }
  }

  /// The call in flight.
  struct Attempt {
    var ticket: UInt64 = 0
    /// When the call was sent. The TTL counts from then, however late the reply arrives.
    let beganMilliseconds: Int64
    /// The release or extension that the call performs.
    let task: Task?
    /// The waiter for which it acquires the lock.
    var waiter: Waiter?
    /// Whether that waiter yields to other hosts.
    let isYielding: Bool
    /// The number of redirects followed.
    var hops = 0
    /// One of the redirects has expired, so the call can only release or extend.
    var isLate = false
    /// The waiter has left or timed out.
    var isWaiterGone = false
  }

  /// The state of one lock.
  struct Entry {
    /// In a cluster: whether the lock's shard has no verified master.
    var isShardDown = false
    /// The session's user, for operators.
    var user: [UInt8]?
    var holder: Holder?
    var waiters: [Waiter] = []
    var tasks: [Task] = []
    var attempt: Attempt?
    /// The end of the backoff after another host held the lock or a call failed.
    var pauseMilliseconds: Int64 = .min
    var failures = 0
    /// When another host's hold on the lock expires, if known.
    var foreignMilliseconds: Int64?
    /// The owners and the deadline under which ``LockIndex`` has this lock.
    var owners: [LockOwner] = []
    var indexedMilliseconds = Int64.max

    /// The next deadline, if any.
    var dueMilliseconds: Int64? {
      var due = min(holder?.expiryMilliseconds ?? .max, holder?.renewal?.dueMilliseconds ?? .max)
      if let holder, !holder.isExternal, !waiters.isEmpty {
        due = min(due, holder.trustedUntilMilliseconds)
      }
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

    /// When the lock expires, on any host. Nil if unknown or not held.
    var heldUntilMilliseconds: Int64? { holder?.expiryMilliseconds ?? foreignMilliseconds }

    /// `LOCKBUSY` would be a guess until Redis has answered. Expired waiters therefore stay
    /// for that answer, like those without `WAIT`.
    mutating func keepExpiredWaitersUntilAnswered(_ now: Int64) {
      guard attempt != nil, holder?.isExternal ?? true, failures == 0 else { return }
      if attempt?.waiter?.deadlineMilliseconds ?? .max <= now {
        attempt?.waiter?.isImmediate = true
      }
      for index in waiters.indices where waiters[index].deadlineMilliseconds <= now {
        waiters[index].isImmediate = true
      }
    }

    mutating func renewIfDue(_ now: Int64) {
      guard let token = holder?.token, let renewal = holder?.renewal, renewal.dueMilliseconds <= now
      else { return }
      let ttl = renewal.ttlMilliseconds
      holder?.renewal = Renewal(
        ttlMilliseconds: ttl, untilMilliseconds: renewal.untilMilliseconds, after: now)
      // Renewals must not pile up behind a call that waits for a master.
      guard !tasks.contains(where: \.isRenewal) else { return }
      tasks.append(.extend(nil, token: token, milliseconds: ttl))
    }

    mutating func distrustHolderIfDue(_ now: Int64) {
      if holder?.trustedUntilMilliseconds ?? .max <= now { holder?.isExternal = true }
    }

    /// Whether a call may still release a token with this secret.
    func mayRelease(tokenOf waiter: Waiter) -> Bool {
      attempt?.waiter?.secret == waiter.secret
        || (tasks + [attempt?.task].compactMap { $0 }).contains {
          if case .release(_, let token, _, _) = $0 { waiter.owns(token) } else { false }
        }
    }

    var isActive: Bool { !waiters.isEmpty || !tasks.isEmpty || attempt != nil }
    var isIdle: Bool { holder == nil && !isActive }
  }
}
