// SPDX-License-Identifier: Apache-2.0
import RESP

/// The errors of Holdfast's own: a stable first word, then what happened and what to do.
enum ErrorReply {
  static func noMaster(_ reason: String) -> String {
    "\(ErrorWord.noMaster) \(reason); nothing was executed"
  }

  static let uncertain =
    "\(ErrorWord.uncertain) the connection to the master was lost after this command was sent; "
    + "it may or may not have been executed"

  static let breaksConnection =
    "\(ErrorWord.uncertain) the master's connection broke again and again where this command's reply was due; it may or may not have been "
    + "executed, and is not sent again"

  static func unfinished(milliseconds: Int64) -> String {
    "ERR the request was not finished within \(milliseconds) ms; nothing of it was executed"
  }

  static func replyTooLarge(bytesMax: Int) -> String {
    "\(ErrorWord.tooBig) \(ErrorWord.executedPrefix), and its reply is larger than the \(bytesMax) bytes that a client may hold "
      + "(limits.outputBytesPerClient), or than there is room for: ask for less at a time"
  }

  static func argumentTooLarge(_ byteCount: Int, _ setting: String, _ bytesMax: Int) -> String {
    "\(ErrorWord.tooBig) an argument of \(byteCount) bytes exceeds Redis' \(setting) (\(bytesMax)); "
      + "nothing was executed"
  }

  static func heldTooLong(_ milliseconds: Int64) -> String {
    "\(ErrorWord.uncertain) the master executed this while it was being replaced, and no other had it within "
      + "\(milliseconds) ms; it may be lost"
  }

  static func unreplicated(_ count: Int) -> String {
    "\(ErrorWord.unreplicated) the master has executed this, \(count) replicas are known to have it; "
      + "it may be lost in a failover"
  }

  static let overtaken =
    "\(ErrorWord.noMaster) the master could not execute this command, and executed a later one of this "
    + "connection; nothing was executed"

  static let overloaded =
    "\(ErrorWord.overloaded) too many commands are waiting for the master; nothing was executed, try again later"

  static let largeRead =
    "\(ErrorWord.overloaded) this read has a very large reply and is asked for too often (limits.largeReadBytesPerSecond); "
    + "nothing was executed, ask for less at a time"

  static let unfinishedTooLarge =
    "\(ErrorWord.overloaded) unfinished requests take all the room that there is (limits.inFlightBytesTotal), and this one takes most; "
    + "nothing of it was executed"

  static let noLease =
    "\(ErrorWord.overloaded) no connection is free for a command that needs one of its own "
    + "(pool.leasedPerShard); nothing was executed"

  static let tooManyDatabases =
    "\(ErrorWord.overloaded) connections are open for as many databases as may be used at a time; nothing was "
    + "executed, try again later"

  static let transactionLost =
    "EXECABORT Transaction discarded because the connection to the master was lost before EXEC; "
    + "nothing was executed"

  static let transactionPoisoned =
    "EXECABORT Transaction discarded because of previous errors."

  static let afterRejectedMulti =
    "this command belongs to a transaction whose MULTI was rejected; nothing was executed, send DISCARD"

  static let afterRejectedSelect =
    "this connection's last SELECT was rejected; nothing was executed, send SELECT again"
  static let afterRejectedWatch =
    "this connection's last WATCH was rejected; nothing was executed, reconnect and try again"

  static let ambiguousName = "ERR unknown command: there is a zero byte in its name"

  static func refused(_ name: String, _ alternative: StaticString) -> String {
    "\(ErrorWord.denied) \(name) is refused: \(alternative); the setting commands.open opens it"
  }

  static let keyspaceEventsRefused =
    "\(ErrorWord.denied) CONFIG SET notify-keyspace-events is refused: set it in redis.conf on every node; the "
    + "setting commands.keyspaceEvents opens it, and tells it to each new master"

  static func forbidden(_ name: String, _ reason: StaticString) -> String {
    "\(ErrorWord.denied) \(name) is refused: \(reason)"
  }

  static func answerTooLarge(_ name: String) -> String {
    "\(ErrorWord.denied) Redis' answer to \(name) is longer than \(MasterAnswers.bytesMax) bytes, or not understood: "
      + "ask for fewer sections or names"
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

  /// For an unknown command that begins like the daemon's own. A name of letters is repeated;
  /// anything else may be part of a secret.
  static func unknownOwn(_ arguments: RequestArguments) -> String {
    let bytes = arguments.argument(0).map(Array.init) ?? []
    let isName =
      bytes.count <= 32
      && bytes.allSatisfy { byte in
        byte == UInt8(ascii: ".") || UInt8(ascii: "A")...UInt8(ascii: "Z") ~= byte & 0xDF
      }
    let name = isName ? " '\(String(decoding: bytes, as: UTF8.self).uppercased())'" : ""
    return "ERR unknown command\(name); SESSION.HELP lists the commands for sessions, "
      + "holdfast(1) those for operators"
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
