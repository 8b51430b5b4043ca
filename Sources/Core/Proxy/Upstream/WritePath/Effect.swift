// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// What a request does, as far as ``WriteConditions`` must know.
enum Effect: CaseIterable {
  case read
  /// Needs a master that accepts writes, but its reply acknowledges none: the start of a
  /// transaction, a session's sliding expiry, or a read that Redis flags as a write, like `SORT`.
  case background
  /// A read that also changes an expiry, such as `GETEX`.
  case touch
  /// A read whose reply acknowledges an earlier write, as when a session's data is unchanged.
  case comparison
  case write
  case blockingPop
  /// A write that must reach the master even without replicas: a revocation, or the next step of a
  /// command that has begun to write.
  case continuation
  /// The start of an attempt to take a lock.
  case lock

  /// The effect of a session command's call.
  init(of call: RedisCall, in run: SessionRun) {
    // The lock queue has no operation, and has already asked for a verdict.
    let kind = run.origin.operation?.command.kind
    let mayWait =
      run.origin.operation?.command.isRevocation == false
      && run.origin.operation?.isUndoing == false
    if !call.isWrite {
      self = call.acknowledgesWrite && mayWait ? .comparison : .read
    } else if call.acknowledgesWrite || run.origin.operation?.isChange == true && kind != .touch {
      self = mayWait ? .write : .continuation
    } else {
      self = .background
    }
  }

  /// The effect if the same command has already written to this master.
  var continued: Effect { self == .write ? .continuation : self == .comparison ? .read : self }
}

extension CommandReader {
  /// - Parameter index: Nil for a command that the table lacks.
  func effect(of index: CommandIndex?, _ arguments: RequestArguments) -> Effect {
    guard let index else { return isWrite(nil, arguments) ? .write : .read }
    let facts = table.facts(index)
    guard facts.isWrite else {
      // A transaction that begins just before a promotion could only fail.
      return facts.route == .pinned(.transaction) || facts.route == .pinned(.watch)
        ? .background : .read
    }
    if touches.contains(index) { return .touch }
    return table.replayClass(of: index, arguments: arguments) == .read ? .background : .write
  }

  func effect(of command: [UInt8]) -> Effect {
    withArguments(command) { effect(of: table.find($0), $0) }
  }
}
