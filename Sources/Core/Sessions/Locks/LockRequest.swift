// SPDX-License-Identifier: Apache-2.0
import RESP

enum LockRequest: Equatable {
  struct Acquire: Equatable {
    var name: LockName
    var ttlMilliseconds: Int64
    var waitMilliseconds: Int64 = 0
    var retries: Int64
    var isConnectionScope = false
    /// How long the daemon keeps extending the lock.
    var renewalMilliseconds: Int64 = 0
    /// The random part of the token, if the client has chosen it.
    var nonce: [UInt8]?
    /// What operators see as the holder or waiter.
    var route: String?
  }

  case acquire(Acquire)
  case extend(name: LockName, token: [UInt8], milliseconds: Int64)
  case release(name: LockName, token: [UInt8], skipsWait: Bool = false)

  /// Parses a command whose name is `arguments[0]`. Returns nil if the session id is invalid.
  static func parse(
    _ arguments: [[UInt8]], _ configuration: LockConfiguration, _ sessions: SessionConfiguration
  ) -> Result<LockRequest?, CommandError> {
    RequestArguments.withView(of: arguments) { view in
      Result { () throws(CommandError) in try parse(view, configuration, sessions) }
    }
  }

  private static func parse(
    _ arguments: RequestArguments, _ configuration: LockConfiguration,
    _ sessions: SessionConfiguration
  ) throws(CommandError) -> LockRequest? {
    guard let wrapped = SessionRequest(arguments),
      let command = wrapped.arguments.argument(0).flatMap({ SessionCommand.named($0) })
    else {
      throw CommandError("ERR unknown SESSION command; see SESSION.HELP")
    }
    var reader = try ArgumentReader(command, wrapped)
    let stored = SessionID(reader.next()).map {
      wrapped.namespace.stored($0, as: sessions.idStorage)
    }
    let name = stored.map { LockName(SessionKeys(prefix: sessions.prefix).lock($0)) }
    let request: LockRequest
    switch command.kind {
    case .lock: request = .acquire(try parseLock(&reader, name ?? LockName([]), configuration))
    case .extend:
      let token = try Self.token(&reader)
      let time = try reader.number(
        of: "ms", in: 1...configuration.ttlMillisecondsMax, unit: "milliseconds")
      request = .extend(name: name ?? LockName([]), token: token, milliseconds: time)
    case .unlock:
      let token = try Self.token(&reader)
      let option = try reader.option()
      guard option ?? "NOWAIT" == "NOWAIT" else { throw reader.unknown("NOWAIT") }
      request = .release(name: name ?? LockName([]), token: token, skipsWait: option != nil)
    case .create, .get, .set, .touch, .regenerate, .destroy, .bind, .list, .kill, .logoutAll,
      .attach, .import,
      .login, .stats, .sweep, .help:
      throw reader.failure("not a lock command")
    }
    try reader.finish()
    return name == nil ? nil : request
  }

  private static func parseLock(
    _ reader: inout ArgumentReader, _ name: LockName, _ configuration: LockConfiguration
  ) throws(CommandError) -> Acquire {
    var acquire = Acquire(
      name: name, ttlMilliseconds: configuration.ttlMilliseconds, retries: configuration.retries)
    while let option = try reader.option() {
      switch option {
      case "TTL":
        acquire.ttlMilliseconds = try reader.number(
          of: option, in: 1...configuration.ttlMillisecondsMax, unit: "milliseconds")
      case "WAIT":
        acquire.waitMilliseconds = try reader.number(
          of: option, in: 0...configuration.waitMillisecondsMax, unit: "milliseconds")
      case "RETRIES":
        acquire.retries = try reader.number(of: option, in: 0...1_000_000, unit: "attempts")
      case "SCOPE":
        guard let scope = reader.keyword(["PROCESS", "CONNECTION"]) else {
          throw reader.failure("SCOPE must be PROCESS or CONNECTION")
        }
        acquire.isConnectionScope = scope == "CONNECTION"
      case "RENEW":
        acquire.renewalMilliseconds = try reader.number(
          of: option, in: 0...3_600_000, unit: "milliseconds")
      case "NONCE": acquire.nonce = try reader.nonce()
      case "LABEL": acquire.route = SessionIncident.label(try reader.value(of: option))
      // The worker reports refusals, so the table has no use for the value.
      case "LATER": _ = try reader.waitsLater()
      default:
        throw reader.unknown("TTL, WAIT, LATER, RETRIES, SCOPE, RENEW, NONCE, LABEL, GET, OPEN")
      }
    }
    return acquire
  }

  private static func token(_ reader: inout ArgumentReader) throws(CommandError) -> [UInt8] {
    let token = reader.next()
    guard (1...256).contains(token.count) else {
      throw reader.failure("the token must be one returned by SESSION.LOCK")
    }
    return token
  }
}
