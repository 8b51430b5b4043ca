// SPDX-License-Identifier: Apache-2.0
import Sessions

/// Whether a command may be retried when its first outcome is unknown.
package enum ReplayClass: UInt8, Sendable, CaseIterable {
  /// Changes nothing.
  case read
  /// Idempotent: neither the effect nor the reply depends on the previous value.
  case absolute
  /// Idempotent in effect: a second run may return a different reply.
  case settling
  /// Carries a token, version or nonce: a second run returns the first one's answer.
  case guarded
  /// Non-idempotent or unknown: never sent twice.
  case once
}

/// A command that the daemon answers itself.
package enum LocalCommand: UInt8, Sendable, CaseIterable {
  case ping, echo, hello, auth, select, reset, quit, info, role, time
  case command, commandCount, commandInfo, commandList
  case clientID, clientInfo, clientGetName, clientSetName, clientSetInfo, clientReply
  case clientCapa, clientNoEvict, clientNoTouch, clientUnpause, clientList
  case configGet
  case noCluster, unknownSubcommand
  case keys
  case wait, waitAOF
  case holdfastPing, holdfastDurability, holdfastFailovers, holdfastLocks
  case console
}

/// Why a command needs a dedicated connection.
package enum PinReason: UInt8, Sendable, CaseIterable {
  /// `MULTI`: until `EXEC` or `DISCARD`.
  case transaction
  /// `WATCH`: until `EXEC`, `DISCARD` or `UNWATCH`.
  case watch
  /// One command that may block, such as `BLPOP`: until its reply.
  case blocking
  /// Until the last subscription is gone.
  case subscription
  /// `CLIENT TRACKING ON`: until `OFF`.
  case tracking
  /// One command that must reach a Redis which a script keeps busy: until its reply.
  case interrupt
}

/// A command about state that only a dedicated connection has.
package enum PinnedCommand: UInt8, Sendable, CaseIterable {
  case exec, discard, unwatch
  /// `UNSUBSCRIBE`, `PUNSUBSCRIBE` or `SUNSUBSCRIBE`.
  case unsubscribe
  /// `CLIENT TRACKING OFF`.
  case trackingOff
  /// `CLIENT CACHING`, `CLIENT GETREDIR`, `CLIENT TRACKINGINFO`.
  case caching, redirection, trackingInfo
}

/// Where a command goes.
package enum Route: Equatable, Sendable {
  /// To the master, on the client's shared link.
  case pass
  /// Answered by the daemon.
  case local(LocalCommand)
  /// To the master, on a dedicated connection.
  case pinned(PinReason)
  /// To the client's dedicated connection. If it has none, the daemon answers.
  case pinnedOnly(PinnedCommand)
  /// A session command, which the daemon runs in steps.
  case session(SessionCommand.Kind)
  /// Answered with `DENIED` unless the settings allow it. The text suggests an alternative.
  case refused(alternative: StaticString)
  /// Refused regardless of the settings.
  case forbidden(reason: StaticString)

  /// Whether both are the same kind; texts are not compared.
  package static func == (left: Route, right: Route) -> Bool {
    switch (left, right) {
    case (.pass, .pass): true
    case (.pinnedOnly(let a), .pinnedOnly(let b)): a == b
    case (.session(let a), .session(let b)): a == b
    case (.local(let a), .local(let b)): a == b
    case (.pinned(let a), .pinned(let b)): a == b
    case (.refused, .refused), (.forbidden, .forbidden): true
    case (.pass, _), (.pinnedOnly, _), (.session, _), (.local, _), (.pinned, _), (.refused, _),
      (.forbidden, _):
      false
    }
  }
}

/// Where a command's keys are, as in Redis' `COMMAND INFO`: first and last index (negative counts
/// from the end), step.
package struct KeyPositions: Equatable, Sendable {
  /// The index of the first key, or 0 if there is none.
  package var first: Int16
  /// Index of the last key; negative counts from the end.
  package var last: Int16
  /// The distance between keys, or 0 if there are none.
  package var step: Int16
  /// The index of the argument that counts the keys (`EVAL`, `ZUNION`), or 0 if there is none.
  package var countAt: Int16

  /// Creates key positions. The defaults describe a command without keys.
  package init(first: Int16 = 0, last: Int16 = 0, step: Int16 = 0, countAt: Int16 = 0) {
    self.first = first
    self.last = last
    self.step = step
    self.countAt = countAt
  }
}

/// The description of a command.
package struct CommandSpec: Sendable {
  /// Upper case; subcommands as `CLIENT|SETNAME`.
  package let name: String
  /// The argument count including the name, as in Redis: exact if positive, a minimum if negative.
  package let arity: Int16
  /// The class, unless the arguments decide it; see ``CommandTable/replayClass(of:arguments:)``.
  package let replay: ReplayClass
  /// Where it goes.
  package let route: Route
  /// Whether Redis marks it write or may-replicate.
  package let isWrite: Bool
  /// Where its keys are.
  package let keys: KeyPositions
  /// Whether ``replay`` depends on the arguments.
  package let isClassedByArguments: Bool

  /// A command's description.
  package init(
    name: String, arity: Int16, replay: ReplayClass, route: Route, isWrite: Bool,
    keys: KeyPositions, isClassedByArguments: Bool
  ) {
    self.name = name
    self.arity = arity
    self.replay = replay
    self.route = route
    self.isWrite = isWrite
    self.keys = keys
    self.isClassedByArguments = isClassedByArguments
  }
}
