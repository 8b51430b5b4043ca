// SPDX-License-Identifier: Apache-2.0
import RESP

// Writes with `SessionScript.set`, which handles moved sessions, retries and conflicts.
extension SessionSet {
  /// Reads the epochs again first, because they may have come from another master.
  mutating func startOver(_ now: Int64) -> SessionStep {
    isOutdated = false
    flow.epochs.forget()
    return runScript(now)
  }

  mutating func runScript(_ now: Int64) -> SessionStep {
    stage = .script
    return begin(nowMilliseconds: now)
  }

  mutating func begin() -> SessionStep {
    guard !parallel.isDryRun else { return readForMerge() }
    guard baseVersion == nil else { return checkVersion() }
    let call = RedisCall.command("HGET", [keys.session(followed.stored), bytes("version")])
    // Zero is a safe lower bound: it only makes a retry more likely to be uncertain.
    return readEpochsIfNeeded(of: flow.epochs.user, along: [call.optional]) { work, replies in
      work.baseVersion = replies[0].clampedInteger ?? 0
      return work.write()
    }
  }

  /// After a failover, the write may succeed only if the session still has the data that was read.
  private mutating func checkVersion() -> SessionStep {
    checkedChangeCount = context.reads?.changeCount
    required?.isRejected = false
    let now = flow.nowMilliseconds
    guard let required, required.mayBeDiscarded(at: now) else { return write() }
    return readCurrent { work, answer in
      let hasNumber = answer.word == .ok && answer.integer(0) == required.number
      work.required?.isRejected = !hasNumber || required.isReused(by: answer.bytes(1), at: now)
      return work.write()
    }
  }

  private mutating func readCurrent(then next: @escaping Then<ScriptAnswer>) -> SessionStep {
    let key = keys.session(followed.stored)
    return runWithEpochs(
      { RedisCall(SessionScript.current, [key], $0.arguments, .read) }, then: next)
  }

  private mutating func write() -> SessionStep {
    let names = [keys.session(followed.stored), keys.lock(followed.stored)]
    let arguments = [
      nonce, data.bytes, data.expandedBytes.map { bytes($0) } ?? [],
      required?.argument ?? [], token, flag(!slides), context.slidingPercent,
      mayHaveWritten ? bytes(baseVersion ?? 0) : [],
    ]
    let script = unlocked?.token != token ? SessionScript.set : SessionScript.setAndUnlock
    return runWithEpochs {
      RedisCall(script, names, $0.arguments + arguments)
    } then: {
      $0.scriptAnswered($1)
    }
  }

  private mutating func scriptAnswered(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok:
      learn(answer)
      hasRepeatedResult = answer.integer(3) == nil
      flow.activation = Activation(followed.stored, after: answer)
      return .reply(.value(answer[0]))
    case .none: return missing(answer)
    case .moved:
      // The tombstone's history has ruled out an earlier write, and it has no version.
      (mayHaveWritten, writtenVersion, baseVersion) = (false, nil, version)
      guard followed.follow(answer) else { return followed.limitError ?? missing(answer) }
      required?.addRead(of: followed.stored)
      return begin()
    case .more: return .reply(writtenVersion.map { .value(.integer($0)) } ?? .writeUncertain)
    case .conflict:
      guard let merge, !merge.isExhausted else { return .reply(.conflict(answer.integer(0) ?? 0)) }
      // The script has ruled out that an earlier attempt was written.
      (mayHaveWritten, writtenVersion) = (false, nil)
      guard let backoff = merge.backoffMilliseconds(nonce: nonce) else { return readForMerge() }
      return pause(milliseconds: backoff) { $0.readForMerge() }
    case .lockLost where token == SessionScript.unlocked: return awaitRelease()
    case .lockLost:
      guard merge?.check != nil else { return .reply(.lockLost) }
      (mayHaveWritten, writtenVersion, token) = (false, nil, tokenWithoutLock)
      merge?.check?.hasLostLock = true
      return readForMerge()
    case .mismatch, .limit, .taken, .epoch, .wait: return .unexpected
    }
  }

  /// A change to a revoked session no longer matters, but one to a session with a new id is lost.
  private func missing(_ answer: ScriptAnswer) -> SessionStep {
    let isReplaced = answer.word == .moved || answer[0].text == EndReason.regenerated.rawValue
    let isChecked = merge?.check != nil || merge == nil && parallel.route != nil
    return .reply(isReplaced && isChecked && isChange ? .idReplaced : .noSession)
  }

  private static let lockPollMilliseconds: Int64 = 10

  /// Polls the lock instead of repeating the write, whose data may be large.
  private mutating func awaitRelease() -> SessionStep {
    let end = lockWaitEndMilliseconds ?? flow.nowMilliseconds + (parallel.waitMilliseconds ?? 0)
    (lockWaitEndMilliseconds, mayHaveWritten, writtenVersion) = (end, false, nil)
    guard flow.nowMilliseconds < end else { return .reply(.stillLocked()) }
    return pause(milliseconds: Self.lockPollMilliseconds) { work in
      work.send([.command("GET", [work.keys.lock(work.followed.stored)])]) { work, replies in
        LockScript.isHeld(replies[0].bulk) ? work.awaitRelease() : work.begin()
      }
    }
  }

  private mutating func readForMerge() -> SessionStep { readCurrent { $0.writeMerged(into: $1) } }

  private mutating func writeMerged(into answer: ScriptAnswer) -> SessionStep {
    if answer.word == .moved {
      return followed.follow(answer) ? readForMerge() : followed.limitError ?? missing(answer)
    }
    guard answer.word == .ok, let current = answer.integer(0) else { return missing(answer) }
    let found = StoredData(
      bytes: answer.bytes(1) ?? [], expandedBytes: answer.integer(2).map { Int($0) })
    let (session, context) = (followed.stored, context)
    let holdsLock = !token.isEmpty && token != SessionScript.unlocked
    switch merge?.apply(to: found, of: session, holdsLock: holdsLock, context) {
    case .write where parallel.isDryRun: return .reply(.value(.integer(current)))
    case .overlap(let name): return .reply(.overlap(name: Array(name.dropFirst().dropLast())))
    case .write(let merged):
      (data, digest, baseVersion) = (merged, merged.digest, current)
      required = RequiredVersion(current, data: found, context, at: flow.nowMilliseconds)
      return write()
    case .refused(let refusal): return .reply(.error(refusal.text))
    case .tooManyMembers: return .reply(.tooManyMembers(current))
    case .unmergeable, nil: return .reply(.conflict(current))
    }
  }

  /// Caches the result. A retry returns only the version, because the session may have changed
  /// since.
  private mutating func learn(_ answer: ScriptAnswer) {
    guard let version = answer.integer(0), let rest = answer.integer(2),
      let idle = answer.integer(3)
    else { return }
    let user = answer.bytes(1)
    hint = SessionHint(
      stored: followed.stored, user: user,
      content: SessionHint.Content(
        version: version, digest: digest, isCompressed: data.expandedBytes != nil,
        idleMilliseconds: idle, epoch: user == nil ? nil : flow.epochs.ofUser,
        slidesMilliseconds: flow.nowMilliseconds.addingClamped(rest)),
      globalEpoch: flow.epochs.global)
  }

}
