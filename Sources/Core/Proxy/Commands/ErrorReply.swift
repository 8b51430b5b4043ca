// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Holdfast's own errors: a stable code, the problem, whether the command ran, and the fix.
enum ErrorReply {
  static func noMaster(_ reason: String) -> String {
    withoutInnerPeriods("\(ErrorWord.noMaster) \(reason); nothing was executed")
  }

  /// Drops the period of a quoted Redis error when other punctuation follows it.
  private static func withoutInnerPeriods(_ text: String) -> String {
    var bytes: [UInt8] = []
    for byte in text.utf8 {
      if bytes.last == UInt8(ascii: "."), ";,)".utf8.contains(byte) { bytes.removeLast() }
      bytes.append(byte)
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  static let uncertain =
    "\(ErrorWord.uncertain) the connection to the master was lost after this command was sent; "
    + "it may or may not have been executed"

  static let unverifiedRedirect =
    "\(ErrorWord.uncertain) the reply to this script was a cluster error that Holdfast could not "
    + "verify; the script may or may not have been executed"

  static let slowRead =
    "\(ErrorWord.uncertain) the master stopped responding during this read; it is not retried, "
    + "because it could block the next master too (failover.slowReads)"

  static let breaksConnection =
    "\(ErrorWord.uncertain) the connection to the master broke repeatedly while waiting for this "
    + "command's reply; it may or may not have been executed and will not be retried"

  static func unfinished(milliseconds: Int64) -> String {
    "ERR the request was not received completely within \(milliseconds) ms; it was not executed"
  }

  static func replyTooLarge(bytesMax: Int) -> String {
    "\(ErrorWord.tooBig) \(ErrorWord.executedPrefix), but its reply exceeds "
      + "limits.outputBytesPerClient (\(bytesMax) bytes) or the available buffer space; "
      + "request less data at a time"
  }

  static func argumentTooLarge(_ byteCount: Int, _ setting: String, _ bytesMax: Int) -> String {
    "\(ErrorWord.tooBig) an argument of \(byteCount) bytes exceeds Redis' \(setting) (\(bytesMax)); "
      + "nothing was executed"
  }

  static let heldTooLong =
    "\(ErrorWord.uncertain) the master executed this command during a failover or an outage, but "
    + "the write was not confirmed in time; it may be lost"

  static let expiredGrant =
    "\(ErrorWord.uncertain) the master set this key, but most of its TTL passed while the write "
    + "was being confirmed; if it is a lock, take it again after it expires"

  static func unreplicated(_ count: Int) -> String {
    "\(ErrorWord.unreplicated) the master executed this command, but too few replicas confirmed "
      + "it in time (\(count) confirmed); it may be lost in a failover"
  }

  /// Why in-sync writes are not sent, given what the last check of the replicas found.
  static func replicaShortage(_ coverage: ReplicaCoverage?, minReplicas: Int) -> String {
    guard let coverage else { return "the replicas could not be checked; run holdfast doctor" }
    let problem =
      coverage.holderCount < minReplicas
      ? "durability.minReplicas is \(minReplicas), but the number of replicas in sync is \(coverage.holderCount)"
      : "a failover could promote a replica that is not in sync"
    return problem + ReplicaCoverage.Missing.suffix(coverage.missing)
  }

  static let overtaken =
    "\(ErrorWord.noMaster) the master rejected this command, and retrying it would reorder it "
    + "with a later write on this connection; nothing was executed"

  static let overloaded =
    "\(ErrorWord.overloaded) too many commands are waiting for the master (limits.inFlightTotal, "
    + "limits.inFlightBytesTotal); nothing was executed; try again later"

  static let largeRead =
    "\(ErrorWord.overloaded) this read returns a very large reply and is repeated too often "
    + "(limits.largeReadBytesPerSecond); nothing was executed; request less data at a time"

  static let unfinishedTooLarge =
    "\(ErrorWord.overloaded) partial requests exceed limits.inFlightBytesTotal, and this is the "
    + "largest; it was not executed; send smaller requests or raise the limit"

  static func noDedicatedLink(_ budget: DedicatedBudget) -> String {
    "\(ErrorWord.overloaded) this command needs a dedicated connection to Redis and none is "
      + "available; nothing was executed; try again later or raise \(budget.setting)"
  }

  static let tooManyDatabases =
    "\(ErrorWord.overloaded) too many databases are in use at the same time; nothing was "
    + "executed; try again later or use fewer databases"

  static let transactionLost =
    "EXECABORT Transaction discarded because the connection to the master was lost before EXEC; "
    + "nothing was executed"

  static let transactionPoisoned =
    "EXECABORT Transaction discarded because of previous errors."

  static let afterRejectedMulti =
    "this command belongs to a transaction whose MULTI was rejected; nothing was executed; "
    + "send DISCARD"

  static let afterRejectedSelect =
    "this connection's last SELECT was rejected; nothing was executed; send SELECT again"
  static let afterRejectedWatch =
    "this connection's last WATCH was rejected; nothing was executed; reconnect and try again"

  static func tooManyKeys(_ countMax: Int) -> String {
    "\(ErrorWord.denied) KEYS found more than \(countMax) keys; use SCAN or raise commands.keysMax"
  }

  /// Redis' own text.
  static let crossSlot = "CROSSSLOT Keys in request don't hash to the same slot"

  static func partlyExecuted(code: Substring) -> String {
    "\(ErrorWord.uncertain) this command spans several hash slots, and some of them failed with "
      + "\(code); it may have been executed in part"
  }

  static func partlyRenamed(code: Substring) -> String {
    "\(ErrorWord.uncertain) this rename spans two hash slots, and one of its steps failed with "
      + "\(code); both keys may exist"
  }

  static let tooLargeToRename =
    "\(ErrorWord.tooBig) the value is too large to rename across hash slots (limits.requestBytes, "
    + "limits.outputBytesPerClient); nothing was executed; give both keys the same hash tag"

  static let oneDatabase =
    "ERR SELECT is not allowed: a cluster has only database 0; set cluster.databases to fold to "
    + "map every database to it"

  static let foldedFlush =
    "\(ErrorWord.denied) FLUSHDB is not allowed: with cluster.databases set to fold, it would "
    + "empty every database; delete keys by name"

  static func notOnCluster(_ what: String) -> String {
    "\(ErrorWord.denied) \(what) is not supported on a cluster; connect to its nodes directly"
  }

  static let dedicatedOnOtherShard =
    "\(ErrorWord.denied) this connection watches keys or is subscribed on another shard; send "
    + "this command on a separate connection"

  static let tooManyKeyspaceSubscriptions =
    "\(ErrorWord.denied) this connection has too many subscriptions to receive keyspace "
    + "notifications from every shard; use patterns, or a separate connection"

  static let ambiguousName = "ERR unknown command: the name contains a NUL byte"

  static func refused(_ name: String, _ alternative: StaticString) -> String {
    let entry = name.split(separator: " ").joined(separator: "|")
    return "\(forbidden(name, alternative)); to allow it, add \(entry) to commands.allow"
  }

  static let keyspaceEventsRefused =
    "\(ErrorWord.denied) CONFIG SET notify-keyspace-events is not allowed: set it in redis.conf on "
    + "every node, or enable commands.keyspaceEvents, which also applies it to each new master"

  static func forbidden(_ name: String, _ reason: StaticString) -> String {
    "\(ErrorWord.denied) \(name) is not allowed: \(reason)"
  }

  static func answerTooLarge(_ name: String) -> String {
    "\(ErrorWord.denied) Redis' reply to \(name) exceeds \(MasterAnswers.bytesMax) bytes or could "
      + "not be parsed; request fewer sections or parameters"
  }

  static let noAuthentication = "NOAUTH Authentication required."

  static let helloWithoutAuthentication =
    "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
    + "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP "
    + "protocol version at the same time"

  static let wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."

  static let noPasswordIsSet =
    "ERR AUTH <password> called without any password configured for the default user. Are you "
    + "sure your configuration is correct?"

  static let badName = "ERR Client names cannot contain spaces, newlines or special characters."

  /// An error that quotes a client's bytes as they are: up to a NUL, and on one line, as Redis
  /// does.
  static func quoting(
    _ before: String, _ bytes: UnsafeRawBufferPointer, bytesMax: Int = 16 << 10, _ after: String
  ) -> [UInt8] {
    let quoted = bytes.prefix { $0 != 0 }.prefix(bytesMax).map { byte in
      byte == UInt8(ascii: "\r") || byte == UInt8(ascii: "\n") ? UInt8(ascii: " ") : byte
    }
    return Array("-\(before)'".utf8) + quoted + Array("'\(after)\r\n".utf8)
  }

  static func unknownSubcommand(_ arguments: RequestArguments) -> [UInt8] {
    let name = String(decoding: arguments[0], as: UTF8.self).uppercased()
    return quoting(
      "ERR unknown subcommand ",
      arguments.argument(1) ?? UnsafeRawBufferPointer(start: nil, count: 0),
      bytesMax: 128, ". Try \(name) HELP.")
  }

  /// The error for an unknown command with one of the daemon's prefixes. The name is quoted only if
  /// it consists of letters, because anything else may be part of a secret.
  static func unknownOwn(_ arguments: RequestArguments) -> String {
    if arguments.argument(0).map(SessionRequest.isWrapper) == true {
      return "ERR expected a session command; usage: \(SessionRequest.wrapperUsage)"
    }
    let bytes = arguments.argument(0).map(Array.init) ?? []
    let isName =
      bytes.count <= 32
      && bytes.allSatisfy { byte in
        byte == UInt8(ascii: ".") || UInt8(ascii: "A")...UInt8(ascii: "Z") ~= byte & 0xDF
      }
    let name = isName ? " '\(String(decoding: bytes, as: UTF8.self).uppercased())'" : ""
    return "ERR unknown command\(name); see SESSION.HELP for session commands "
      + "and HOLDFAST.HELP for administrative commands"
  }

  static func arity(_ name: String) -> String {
    let text = "wrong number of arguments for '\(name.lowercased())' command"
    // A malformed EXEC ends the transaction (`server.c`, `rejectCommand`).
    return name == "EXEC"
      ? "EXECABORT Transaction discarded because of: \(text)" : "ERR \(text)"
  }

  static func subscribed(_ name: String) -> String {
    "ERR Can't execute '\(name.lowercased())': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
      + "QUIT / RESET are allowed in this context"
  }
}
