// SPDX-License-Identifier: Apache-2.0
import RESP

/// What is known of a native command without running it.
public final class SessionCommand: Sendable {
  /// Which command it is; in the order of the help.
  public enum Kind: UInt8, Sendable, CaseIterable {
    case create, get, set, touch, regenerate, destroy, bind
    case list, kill, logoutAll, attach, `import`, login, stats, sweep
    case lock, extend, unlock, help
  }

  /// Which one it is.
  public let kind: Kind
  /// Its name in upper case.
  public let name: String
  /// Its arguments, as `SESSION.HELP` shows them.
  public let usage: String
  /// What it does and answers.
  public let summary: String
  /// The least and the most arguments, its name counted.
  public let arity: ClosedRange<Int>
  /// Whether it may write.
  public let isWrite: Bool

  /// Where a framework's key stands among the arguments that it deletes, or has deleted later; nil:
  /// it names none.
  public var keyPlace: Int? { kind == .attach ? 2 : kind == .import ? 1 : nil }
  /// Whether that key's data can be read afterwards.
  public var revealsKey: Bool { kind == .import }

  /// Whether its own answer is the right one where no replica has it in time: a new id, without
  /// which the session would be lost, or that the end of a session is `pending`.
  public var answersUnconfirmed: Bool {
    switch kind {
    case .create, .import, .regenerate, .destroy, .kill, .logoutAll: true
    case .get, .set, .touch, .bind, .list, .attach, .login, .stats, .sweep, .lock, .extend, .unlock,
      .help:
      false
    }
  }

  /// The command of this kind.
  public static func of(_ kind: Kind) -> SessionCommand { all[Int(kind.rawValue)] }

  /// The command of this name, in any case; nil for an unknown one.
  public static func named(_ name: UnsafeRawBufferPointer) -> SessionCommand? {
    all.first { $0.nameBytes.withUnsafeBytes { name.isKeyword($0) } }
  }

  /// The command of this name, in any case; nil for an unknown one.
  public static func named(_ name: [UInt8]) -> SessionCommand? {
    name.withUnsafeBytes { named($0) }
  }

  private let nameBytes: [UInt8]

  private init(
    _ kind: Kind, _ usage: String, _ arity: ClosedRange<Int>, writes isWrite: Bool,
    _ summary: String
  ) {
    self.kind = kind
    name = "SESSION.\(kind)".uppercased()
    nameBytes = Array(name.utf8)
    self.usage = usage
    self.summary = summary
    self.arity = arity
    self.isWrite = isWrite
  }

  private static let createOptions =
    "[USER uid] [IDLE s] [ABSOLUTE s] [IP addr] [BIND ip|cidr [ENFORCE|REPORT]] [META json] "
    + "[LIMIT n EVICT|REJECT]"

  /// All native commands, in the order of the help.
  public static let all = [
    SessionCommand(
      .create,
      "data [ID id] " + createOptions, 2...20, writes: true,
      "Makes a session. Answers id, version, handles of the sessions evicted for it, its own handle. "
        + "ID is one that the app made, of 16 to 256 letters, digits and signs that nobody can guess. "
        + "LIMIT is how many sessions the user may have. Errors: SESSIONLIMIT, IDTAKEN, TOOBIG."),
    SessionCommand(
      .get, "id [IP addr] [NOTOUCH] [FULL] [REASON]", 2...7, writes: true,
      "Answers data, version, user, ttl in ms, and the new id where the session was regenerated; "
        + "nil if there is none. Slides the idle time unless NOTOUCH. Where a binding that only reports "
        + "does not fit, one field more: mismatch, 1. FULL adds created, seen, absolute and "
        + "authenticated (times in ms), ip, meta, handle. REASON answers NOSESSION and why instead of "
        + "nil. Errors: BINDMISMATCH."),
    SessionCommand(
      .set, "id data [VERSION v] [TOKEN t] [KEEPTTL]", 3...8, writes: true,
      "Writes the data of a session that lives and answers their version: if it still has VERSION, "
        + "and if TOKEN still holds its lock. Data that did not change only touch. Errors: "
        + "NOSESSION, CONFLICT, LOCKLOST, TOOBIG."),
    SessionCommand(
      .touch, "id [IP addr] [IDLE s] [ABSOLUTE s] [META json]", 2...10, writes: true,
      "Slides the idle time, and changes what is given: ABSOLUTE counts from now. Answers the ttl in "
        + "ms; nil if there is no session. Errors: BINDMISMATCH."),
    SessionCommand(
      .regenerate,
      "id [VERSION v] [TOKEN t] [GRACE ms] [USER uid] [LOGIN] [DATA data|CLEAR] [IDLE s] [ABSOLUTE s] [IP addr] "
        + "[BIND ip|cidr [ENFORCE|REPORT]] [META json] [LIMIT n EVICT|REJECT]",
      2...27, writes: true,
      "Gives the session a new id, and a login all that it needs in the same step. Answers the id, "
        + "whether this call won (1/0), confirmed or pending, the handle, handles of the sessions "
        + "evicted for it. LOGIN counts a login of USER. The old id leads to the new one for GRACE, "
        + "never where USER changes. VERSION and TOKEN as with SET. Errors: NOSESSION, SESSIONLIMIT, "
        + "CONFLICT, LOCKLOST, BINDMISMATCH, TOOBIG."),
    SessionCommand(
      .destroy, "id", 2...2, writes: true,
      "Ends a session. Answers how many it ended, confirmed or pending."),
    SessionCommand(
      .bind, "id ip|cidr|NONE [ENFORCE|REPORT]", 3...4, writes: true,
      "Binds a session to addresses, or unbinds it. Errors: NOSESSION."),
    SessionCommand(
      .list, "uid [CURSOR c] [COUNT n]", 2...6, writes: false,
      "Answers a cursor (0 at the end) and at most n of the user's sessions: handle, created, seen, "
        + "ttl, ip, meta; times in ms. An attached key has no seen."),
    SessionCommand(
      .kill, "uid handle", 3...3, writes: true,
      "Ends one session of a user by its handle. Answers count, confirmed or pending."),
    SessionCommand(
      .logoutAll, "uid [EXCEPT id|KEY key] | *", 2...5, writes: true,
      "Ends all sessions of a user, but for one, or for one attached key; or those of all users, as "
        + "after a leak of cookies (for administrators). Answers count, confirmed or pending."),
    SessionCommand(
      .attach, "uid key [IP addr] [META json]", 3...7, writes: true,
      "Counts a framework's own session key among the user's sessions, for LIST, KILL and LOGOUTALL, "
        + "for as long as it is there. Errors: NOKEY."),
    SessionCommand(
      .import, "key [ID id] " + createOptions, 2...20, writes: true,
      "Makes a session of a framework's own session key, with its data, for at least its time to "
        + "live, and deletes the key. Answers as CREATE. Errors: NOKEY, SESSIONLIMIT, IDTAKEN, TOOBIG."
    ),
    SessionCommand(
      .login, "uid OK|FAIL [IP addr]", 3...5, writes: true,
      "Counts a login, and a failed one by its address too. Answers the user's logins of the day: ok, "
        + "fail."),
    SessionCommand(
      .stats,
      "LOGINS from to | FAILURES day [COUNT n] | ACTIVE | DURATION | USER uid", 2...5,
      writes: false,
      "Answers statistics. Days are YYYY-MM-DD, in UTC. FAILURES has the users and the addresses with "
        + "most failed logins (at most so many, where very many fail); DURATION is a sample."),
    SessionCommand(
      .sweep,
      "[DRYRUN|REMOVE|REKEY [PLAIN]|UPGRADE] [PATTERN p [DB n]] [RATE keys/s] [FOR s] [CURSOR c]",
      1...12,
      writes: true,
      "Looks for session keys without TTL; gives them the idle time, or removes or only counts them. "
        + "PATTERN replaces the sessions' own, and DB is where those keys are. Answers scanned, without TTL, changed, examples, cursor. "
        + "REKEY writes data anew that the present encryption key has not written, PLAIN unencrypted. "
        + "UPGRADE gives the keys of earlier versions their present names, once no such daemon runs. "
        + "After FOR it ends, and CURSOR goes on there (0: it was everywhere; after a failover begin "
        + "anew)."),
    SessionCommand(
      .lock, "id [TTL ms] [WAIT ms] [RETRIES n] [SCOPE PROCESS|CONNECTION]", 2...10, writes: true,
      "Locks a session. Answers token and fencing number. Errors: LOCKBUSY, NOMASTER."),
    SessionCommand(
      .extend, "id token ms", 4...4, writes: true, "Holds a lock for longer. Answers 1 or 0."),
    SessionCommand(
      .unlock, "id token", 3...3, writes: true, "Frees a lock. Answers 1 or 0."),
    SessionCommand(
      .help, "[command]", 1...2, writes: false, "Shows this text, or one command's part of it."),
  ]

  /// What stands for all users.
  public static let everybody = "*"

  /// Usage and summary.
  var help: String { "\(name)\(usage.isEmpty ? "" : " ")\(usage)\n    \(summary)\n" }
}
