// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// One command or transaction of an app. Every write stores its token, so that the final data
/// shows how often it ran.
package struct AppCommand: Sendable {
  package enum Kind: CaseIterable, Sendable {
    case read, set, append, increment
    /// `EVAL`.
    case script
    /// `EVALSHA`, of a script that an app may or may not have sent before.
    case cachedScript
    case function, transaction
    /// `EVALSHA` in a transaction.
    case scriptTransaction
    case enqueue, pop, blockingPop, publish, subscribe
    case login, logout, lock, unlock
    /// The steps of a ``Page``.
    case beginVisit, takeTurn, lockPage, checkedSave, signIn, endPage

    var isScript: Bool { self == .script || self == .cachedScript || self == .function }
    var isTransaction: Bool { self == .transaction || self == .scriptTransaction }
    var isPop: Bool { self == .pop || self == .blockingPop }
    var isIdempotent: Bool { self == .read || self == .set }
    /// Whether the command appends its token to a string.
    var appends: Bool { self == .append || isScript || isTransaction }
    var storesToken: Bool { appends || self == .set || self == .enqueue }
    var isSessionCommand: Bool {
      self == .login || self == .logout || self == .lock || self == .unlock || isOfPage
    }
    var opensPage: Bool { self == .takeTurn || self == .lockPage }
    var isOfPage: Bool {
      opensPage || self == .beginVisit || self == .checkedSave || self == .signIn
        || self == .endPage
    }
    /// Whether it is a write that a healthy deployment answers immediately.
    var isTimedWrite: Bool {
      storesToken || self == .increment || isSessionCommand && !opensPage && self != .endPage
    }
  }

  /// The prefix of the keys that rewrites apply to.
  package static let rewrittenPrefix = "web:"
  package static let functionLibrary = """
    #!lua name=app
    redis.register_function('append', function(keys, args)
      return redis.call('APPEND', keys[1], args[1])
    end)
    """

  /// The slot of a group's keys. On a cluster, group `n` starts on shard `n`.
  package static func slot(ofGroup group: Int) -> HashSlot {
    HashSlot(key: tags[group].utf8)
  }

  /// The database of a key, except on a cluster, which has only one.
  package static func database(of key: String) -> Int64 {
    key.contains("session:") ? SessionConfiguration().database : 0
  }

  private static let tags = ["b", "c", "a"]
  private static let sessionKeys = SessionKeys(prefix: SessionConfiguration().prefix)

  let kind: Kind
  let app: Int
  /// The group of keys that the app uses; nil for pub/sub, sessions and locks.
  let group: Int?
  /// Unique in the run, and increasing.
  let token: Int
  let scriptVersion: Int
  let lockWaitMilliseconds: Int64
  /// The login or lock that this command ends: its token, and the first field of its reply.
  let subject: (token: Int, receipt: String)?
  /// For a step of a page: its arguments, and the session that it writes.
  var page: (arguments: [String], sessionID: String)?

  var key: String {
    let tag = "{\(Self.tags[group ?? 0])}"
    return switch kind {
    case .read, .set: "\(Self.rewrittenPrefix)\(tag)\(app)"
    case .enqueue, .pop, .blockingPop: "jobs:\(tag)"
    case .publish, .subscribe: "news"
    case .increment: "count:\(tag)\(app)"
    case .login, .logout, .beginVisit, .takeTurn, .lockPage, .checkedSave, .signIn, .endPage:
      String(decoding: Self.sessionKeys.session(storedID), as: UTF8.self)
    case .lock, .unlock: String(decoding: Self.sessionKeys.lock(storedID), as: UTF8.self)
    case .append, .script, .cachedScript, .function, .transaction, .scriptTransaction:
      "log:\(tag)\(app):\(kind)"
    }
  }

  var requests: [[String]] {
    let key = key
    let append = ["APPEND", key, "\(token),"]
    let call = ["1", key, "\(token),"]
    return switch kind {
    case .read: [["GET", key]]
    case .set: [["SET", key, "\(token)"]]
    case .append: [append]
    case .script: [["EVAL", source] + call]
    case .cachedScript: [["EVALSHA", digest] + call]
    case .function: [["FCALL", "append"] + call]
    case .transaction: [["MULTI"], append, ["GET", key + ":other"], ["EXEC"]]
    case .scriptTransaction: [["MULTI"], ["EVALSHA", digest] + call, ["EXEC"]]
    case .enqueue: [["RPUSH", key, "\(token)"]]
    case .pop: [["LPOP", key]]
    case .blockingPop: [["BLPOP", key, "1"]]
    case .publish: [["PUBLISH", key, "\(token)"]]
    case .subscribe: [["SUBSCRIBE", key]]
    case .increment: [["INCR", key]]
    case .login: [wrapper + ["SESSION.CREATE", "\(token)", "ID", sessionID]]
    case .logout: [wrapper + ["SESSION.DESTROY", sessionID]]
    case .lock:
      [wrapper + ["SESSION.LOCK", sessionID, "TTL", "3600000", "WAIT", "\(lockWaitMilliseconds)"]]
    case .unlock: [wrapper + ["SESSION.UNLOCK", sessionID, subject?.receipt ?? ""]]
    case .beginVisit, .takeTurn, .lockPage, .checkedSave, .signIn, .endPage:
      [wrapper + (page?.arguments ?? [])]
    }
  }

  /// The Redis command that reads what this one has written.
  var finalRead: [String] {
    switch kind {
    case .enqueue: ["LRANGE", key, "0", "-1"]
    case .login, .logout, .beginVisit, .checkedSave, .signIn: ["HGET", key, "data"]
    default: ["GET", key]
    }
  }

  private var sessionID: String { page?.sessionID ?? "scenario-session-\(subject?.token ?? token)" }

  /// Pages and every other session are in a namespace.
  private var namespace: Namespace {
    page == nil && (subject?.token ?? token).isMultiple(of: 2)
      ? .unnamed : Namespace("shop".utf8) ?? .unnamed
  }

  private var wrapper: [String] { namespace.isNamed ? ["SESSION.IN", namespace.text] : [] }

  private var storedID: [UInt8] {
    let storage = SessionConfiguration().idStorage
    return SessionID(Array(sessionID.utf8)).map { namespace.stored($0, as: storage) } ?? []
  }

  var replyCount: Int { kind == .transaction ? 4 : kind == .scriptTransaction ? 3 : 1 }

  /// Every other version of the script validates its argument, as many real scripts do.
  var canReturnErrors: Bool { scriptVersion % 2 != 0 }

  private var source: String {
    let check = "if not ARGV[1] then return redis.error_reply('no value') end "
    return (canReturnErrors ? check : "")
      + "return redis.call('APPEND', KEYS[1], ARGV[1]) -- \(scriptVersion)"
  }

  private var digest: String { Array(source.utf8).withUnsafeBytes(Script.digest(of:)) }
}
