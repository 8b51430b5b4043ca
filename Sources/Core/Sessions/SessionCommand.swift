// SPDX-License-Identifier: Apache-2.0
import RESP

/// The static description of a session command.
///
/// It is public so that the optimizer inlines comparisons of its kind into `Proxy`.
public final class SessionCommand: Sendable {
  /// The commands, in the order of `SESSION.HELP`.
  public enum Kind: UInt8, Sendable, CaseIterable {
    case create, get, set, touch, regenerate, destroy, bind
    case list, kill, logoutAll, attach, `import`, login, stats, sweep
    case lock, extend, unlock, help
  }

  /// The command that this value describes.
  package let kind: Kind
  /// Its name in upper case.
  package let name: String
  /// Its arguments, as `SESSION.HELP` shows them.
  package let usage: String
  /// Its effect, reply and errors, as `SESSION.HELP` shows them.
  package let summary: String
  /// The allowed number of arguments, including the command name.
  package let arity: ClosedRange<Int>
  /// Whether it may write.
  package let isWrite: Bool

  /// The argument index of the framework key that the command deletes, or attaches for a later
  /// logout to delete. Nil if the command takes no such key.
  package var keyPlace: Int? { kind == .attach ? 2 : kind == .import ? 1 : nil }
  /// Whether that key's data can be read afterwards.
  package var revealsKey: Bool { kind == .import }

  /// Whether the command sends its normal reply even if no replica confirms the write in time. That
  /// reply has a new id, without which the session would be lost, or reports a `pending`
  /// revocation. With in-sync durability, `SESSION.CREATE` still fails if a promotable replica is
  /// up but none has the write.
  package var answersUnconfirmed: Bool {
    switch kind {
    case .create, .import, .regenerate, .destroy, .kill, .logoutAll: true
    case .get, .set, .touch, .bind, .list, .attach, .login, .stats, .sweep, .lock, .extend, .unlock,
      .help:
      false
    }
  }

  /// Whether it ends sessions.
  package var isRevocation: Bool { kind == .destroy || kind == .kill || kind == .logoutAll }

  /// The command of this kind.
  package static func of(_ kind: Kind) -> SessionCommand { all[Int(kind.rawValue)] }

  /// The command of this name, in any case; nil for an unknown one.
  package static func named(_ name: UnsafeRawBufferPointer) -> SessionCommand? {
    all.first { $0.nameBytes.withUnsafeBytes { name.isKeyword($0) } }
  }

  /// The command of this name, in any case; nil for an unknown one.
  package static func named(_ name: [UInt8]) -> SessionCommand? {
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

  /// All session commands, in the order of `SESSION.HELP`.
  package static let all = [
    SessionCommand(
      .create, "data [ID id] [LOGIN] [IFNOTREVOKED] " + createOptions, 2...22, writes: true,
      "Creates a session. Returns its id, its version, the handles of evicted sessions and "
        + "its own handle. ID supplies an unguessable id of 16 to 256 printable ASCII "
        + "characters. LOGIN counts a login of USER. LIMIT caps the user's sessions. "
        + "IFNOTREVOKED adopts a session of another store: for 30 days, it refuses a second use "
        + "of ID, and a USER for whom SESSION.LOGOUTALL ran. Errors: SESSIONLIMIT, IDTAKEN, "
        + "NOSESSION, TOOBIG."),
    SessionCommand(
      .get, "id [IP addr|ANYIP] [NOTOUCH] [SLIDE s] [FULL] [REASON] [TURN route [WAIT ms|NOWAIT]]",
      2...13, writes: true,
      "Returns the data, version, user, TTL in ms and, if the session was regenerated, its "
        + "new id. Returns nil if there is no session, or NOSESSION and the cause with REASON. "
        + "Extends the idle timeout unless NOTOUCH is given; SLIDE forces that if the last "
        + "extension is at least s seconds old. FULL adds created, seen, absolute and "
        + "authenticated (Unix times in ms), ip, meta and handle. If a REPORT binding does not "
        + "match, the reply ends with mismatch = 1. ANYIP skips the binding check. TURN first "
        + "waits briefly for the session's other requests, unless the route only reads, and adds "
        + "mismatch, token and former. Errors: BINDMISMATCH, LOCKBUSY."),
    SessionCommand(
      .set,
      "id data [VERSION v] [MERGE base [CHECK [LASTWINS json] [DRYRUN]]] [TOKEN t] [KEEPTTL] "
        + "[UNLOCK] [WAIT ms] [LATER ms] [ROUTE route] [LABEL name] [NONCE hex] [OVERLAP key]",
      3...27, writes: true,
      "Replaces the data of a live session and returns its version. VERSION requires that "
        + "version, and TOKEN requires the lock. With MERGE, a version conflict is resolved by "
        + "applying the top-level differences between the JSON objects base and data to the "
        + "stored data. Unchanged data keeps its version. Extends the idle timeout unless "
        + "KEEPTTL is given. UNLOCK releases the lock or turn of TOKEN if the write succeeds. "
        + "CHECK refuses to overwrite another request's change, except to the keys in LASTWINS. "
        + "DRYRUN only checks. WAIT waits for another request's lock. LATER and LABEL are as "
        + "in SESSION.LOCK. ROUTE names the route for turns. A retry with the same NONCE gets the "
        + "first attempt's result. OVERLAP writes nothing, and reports a conflict that the client "
        + "has found. Errors: NOSESSION, CONFLICT, LOCKBUSY, LOCKLOST, TOOBIG."),
    SessionCommand(
      .touch, "id [IP addr] [IDLE s] [ABSOLUTE s] [META json]", 2...10, writes: true,
      "Extends the idle timeout and applies the given options. ABSOLUTE counts from now. "
        + "Returns the TTL in ms, or nil if there is no session. Errors: BINDMISMATCH."),
    SessionCommand(
      .regenerate,
      "id [ID id] [VERSION v] [TOKEN t] [GRACE ms] [USER uid] [LOGIN] [DATA data|CLEAR] [IDLE s] "
        + "[ABSOLUTE s] [IP addr] [BIND ip|cidr [ENFORCE|REPORT]] [META json] "
        + "[LIMIT n EVICT|REJECT]", 2...29, writes: true,
      "Gives the session a new id and applies the given options in the same step. Returns "
        + "the new id, whether this call made the change (1 or 0), confirmed or pending, the new "
        + "handle and the handles of evicted sessions. ID supplies the new id. LOGIN counts a "
        + "login of USER. The old id keeps working for GRACE ms, unless the user changes. "
        + "VERSION and TOKEN work as in SESSION.SET. Errors: NOSESSION, IDTAKEN, SESSIONLIMIT, "
        + "CONFLICT, LOCKLOST, BINDMISMATCH, TOOBIG."),
    SessionCommand(
      .destroy, "id", 2...2, writes: true,
      "Revokes a session. Returns the number revoked, and confirmed or pending."),
    SessionCommand(
      .bind, "id ip|cidr|NONE [ENFORCE|REPORT]", 3...4, writes: true,
      "Binds a session to an address or network. NONE removes the binding. Errors: "
        + "NOSESSION."),
    SessionCommand(
      .list, "uid [CURSOR c] [COUNT n]", 2...6, writes: false,
      "Returns a cursor (0 on the last page) and up to n of the user's sessions, each with "
        + "handle, created, seen, ttl, ip and meta. Times are in ms. For an attached key, seen "
        + "is nil."),
    SessionCommand(
      .kill, "uid handle", 3...3, writes: true,
      "Revokes one of a user's sessions by its handle. Returns the number revoked, and "
        + "confirmed or pending."),
    SessionCommand(
      .logoutAll, "uid [EXCEPT id|KEY key] | uid NOWAIT | *", 2...5, writes: true,
      "Revokes all of a user's sessions. EXCEPT keeps one session or attached key. NOWAIT does "
        + "not wait for replicas if the user has nothing to revoke. With *, "
        + "revokes the sessions of all users (administrators only). Returns the number revoked, "
        + "and confirmed or pending."),
    SessionCommand(
      .attach, "uid key [IP addr] [META json]", 3...7, writes: true,
      "Adds a framework's own session key to the user's sessions, so that SESSION.LIST, "
        + "SESSION.KILL and SESSION.LOGOUTALL include it while it exists. Errors: NOKEY."),
    SessionCommand(
      .import, "key [ID id] [DATA data] [IFNOTREVOKED] " + createOptions, 2...23, writes: true,
      "Converts a framework's own session key into a session and deletes the key. By "
        + "default, the session lasts at least as long as the key would have. DATA is stored "
        + "instead of the key's value. With IFNOTREVOKED, if SESSION.LOGOUTALL ran for USER or "
        + "for all users in the last 30 days, the key is deleted and the reply is NOKEY. Returns "
        + "the same fields as SESSION.CREATE. Errors: NOKEY, SESSIONLIMIT, IDTAKEN, TOOBIG."),
    SessionCommand(
      .login, "uid OK|FAIL [IP addr]", 3...5, writes: true,
      "Counts a successful or failed login. Failures are also counted by address. Returns "
        + "the user's counts for today: ok and fail."),
    SessionCommand(
      .stats, "LOGINS from to | FAILURES day [COUNT n] | ACTIVE [ALL] | DURATION | USER uid",
      2...5,
      writes: false,
      "Returns statistics. Days are YYYY-MM-DD in UTC. FAILURES lists the users and "
        + "addresses with the most failed logins; if very many fail, its counts are upper "
        + "bounds. ALL covers all namespaces. DURATION is based on a sample."),
    SessionCommand(
      .sweep,
      "[DRYRUN|REMOVE|REKEY [PLAIN]|UPGRADE] [PATTERN p [DB n]] [RATE keys/s] [FOR s] [CURSOR c]",
      1...12, writes: true,
      "Finds session keys without a TTL and gives them the idle timeout. REMOVE deletes them "
        + "instead, and DRYRUN only counts them. PATTERN and DB select a framework's own keys. "
        + "Returns the numbers of keys scanned, found without a TTL and changed, some examples, "
        + "and a cursor. REKEY re-encrypts data with the current key, or decrypts it with PLAIN. "
        + "UPGRADE converts keys to the current format, which the daemon also does by "
        + "itself. FOR limits the run time, and CURSOR resumes a scan. Cursor 0 means that the "
        + "scan is complete. After a failover, start again without CURSOR."),
    SessionCommand(
      .lock,
      "id [TTL ms] [WAIT ms] [LATER ms] [RETRIES n] [SCOPE PROCESS|CONNECTION] [RENEW ms] "
        + "[NONCE hex] [LABEL name] [GET|OPEN [option ...]]", 2...28, writes: true,
      "Locks a session. Returns a token and a fencing number. RENEW keeps extending the lock for "
        + "up to that time, while its owner holds it. GET comes last, and takes the options of "
        + "SESSION.GET. If the session could be read without another round trip, the reply ends "
        + "with it. OPEN also waits out a failover, and replies like SESSION.GET with TURN. A "
        + "retry with the same NONCE recovers its own lock. LABEL names the request for "
        + "operators. LATER is how long the client waits in further commands, so that only its "
        + "last refusal is counted. Errors: LOCKBUSY, NOMASTER."),
    SessionCommand(
      .extend, "id token ms", 4...4, writes: true,
      "Sets the TTL of a lock. Returns 1, or 0 if the token does not hold the lock."),
    SessionCommand(
      .unlock, "id token [NOWAIT]", 3...4, writes: true,
      "Releases a lock or turn. Returns 1, or 0 if the token does not hold the lock. A retry soon "
        + "after the release returns 1 too. NOWAIT replies before replicas have the release, "
        + "which is repeated if a failover loses it."),
    SessionCommand(
      .help, "[command]", 1...2, writes: false,
      "Describes all session commands, or the given one."),
  ]

  /// The argument that selects all users.
  package static let everybody = "*"

  /// Usage and summary.
  var help: String { "\(name)\(usage.isEmpty ? "" : " ")\(usage)\n    \(summary)\n" }
}
