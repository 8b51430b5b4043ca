// SPDX-License-Identifier: Apache-2.0

/// What becomes of a command whose link was given up.
enum Verdict: Equatable {
  /// It is sent again.
  case resend
  /// Nobody knows whether it was executed: `UNCERTAIN`.
  case uncertain
}

/// A command without a reply when its link was given up.
struct Unanswered {
  let client: SlotID<Client>
  let replay: ReplayClass
  let isWrite: Bool
  /// Whether its last byte was handed to the connection; if not, it was not executed.
  let wasSent: Bool
  let keys: KeyHashes
  /// The keys whose values decide what it answers or writes elsewhere.
  let sources: KeyHashes
  /// Whether it gives its key an expiry, if the key is there.
  var isExpiring = false
  /// Whether it makes its key where there is none, and leaves the expiry of one that is there.
  var isAdding = false
}

/// Decides for each command of a given-up link, in their order, whether it may be sent again.
enum Replay {
  /// - Parameter behind: Lost writes that the same clients sent after `commands`. The writes among
  ///   `commands` are added.
  static func verdicts(
    _ commands: [Unanswered], policy: ProxyConfiguration.ReplayPolicy,
    behind: inout [SlotID<Client>: WritesBehind]
  ) -> [Verdict] {
    var verdicts = [Verdict](repeating: .resend, count: commands.count)
    // From the last to the first: the verdict depends on later writes of the same client.
    for index in commands.indices.reversed() {
      let command = commands[index]
      guard command.wasSent else { continue }
      verdicts[index] = verdict(command, behind[command.client] ?? WritesBehind(), policy)
      if command.isWrite {
        behind[command.client, default: WritesBehind()].add(command, verdicts[index])
      }
    }
    return verdicts
  }

  static func verdicts(
    _ commands: [Unanswered], policy: ProxyConfiguration.ReplayPolicy
  ) -> [Verdict] {
    var behind: [SlotID<Client>: WritesBehind] = [:]
    return verdicts(commands, policy: policy, behind: &behind)
  }

  private static func verdict(
    _ command: Unanswered, _ behind: WritesBehind, _ policy: ProxyConfiguration.ReplayPolicy
  ) -> Verdict {
    switch command.replay {
    case .read, .absolute: isOvertaken(command, behind) ? .uncertain : .resend
    case .guarded: .resend
    case .settling:
      policy == .standard && !isOvertaken(command, behind) ? .resend : .uncertain
    case .once: .uncertain
    }
  }

  /// Whether a command must not be sent again because of later writes. It could read what a later
  /// write has changed: `SUNIONSTORE d a`, then `DEL a`, would leave no `d`. Or it could undo part
  /// of a write that is not sent again: `SET k v`, then `RENAME k j`, would leave both keys.
  /// Or it could find a key that a later write has made: `EXPIRE k 9`, then `SADD k a`, would let
  /// a new key expire.
  private static func isOvertaken(_ command: Unanswered, _ behind: WritesBehind) -> Bool {
    behind.all.mayTouch(command.sources)
      || command.isWrite && behind.final.mayTouch(command.keys)
      || command.isExpiring && behind.added.mayTouch(command.keys)
  }
}

/// Writes of one client that were sent behind a command and have no reply.
struct WritesBehind {
  private(set) var all = KeyHashes.none
  /// Keys of the writes that are not sent again and may have been executed.
  private(set) var final = KeyHashes.none
  /// Keys that a write may have made, and whose expiry no write behind that one decides.
  private(set) var added = KeyHashes.none
  /// Keys whose expiry a write decides that is sent again.
  private var timed = KeyHashes.none

  mutating func add(_ command: Unanswered, _ verdict: Verdict) {
    all.formUnion(command.keys)
    if command.isAdding, !timed.mayTouch(command.keys) { added.formUnion(command.keys) }
    if verdict == .resend, command.keys.isOne, command.isExpiring || command.replay == .absolute {
      timed.formUnion(command.keys)
    }
    // A repeatable write to a single key is left out: if an earlier command runs again after it,
    // the key looks as if this write had not been executed.
    if verdict == .uncertain, command.replay == .once || !command.keys.isOne {
      final.formUnion(command.keys)
    }
  }
}
