// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Handles `AUTH` and `HELLO`. Each wrong password is answered later than the one before.
final class Authenticator: WorkerComponent {
  let context: WorkerContext
  private let access: AccessControl
  private let admission: Admission
  private(set) var passwordQueue = PasswordQueue()

  init(context: WorkerContext, admission: Admission) {
    self.context = context
    self.admission = admission
    access = AccessControl(context: context)
  }

  func authenticate(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    guard arguments.count <= 3 else {
      context.reply(client) { $0.writeError("ERR syntax error") }
      return .done
    }
    if arguments.count == 2, !configuration.guarded.contains(client.listenerKind) {
      context.reply(client) { $0.writeError(ErrorReply.noPasswordIsSet) }
      return .done
    }
    let userPosition = arguments.count == 3 ? 1 : nil
    guard mayCheckPassword(client, arguments, user: userPosition) else { return .wait(.password) }
    let password = arguments[arguments.count - 1]
    guard isCorrect(client, user: userPosition.map { arguments[$0] }, password: password) else {
      return refusePassword(client)
    }
    admission.markAuthenticated(client)
    context.reply(client) { $0.writeSimple("OK") }
    return .done
  }

  private enum HelloOption {
    case result(next: Int)
    case over(Disposition)
  }

  /// As in Redis 7.0, each option takes effect even if a later one is invalid (`networking.c`,
  /// `helloCommand`).
  func hello(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    var version = client.version
    if arguments.count > 1 {
      guard let number = arguments.integer(1) else {
        context.reply(client) {
          $0.writeError("ERR Protocol version is not an integer or out of range")
        }
        return .done
      }
      guard let asked = UInt8(exactly: number).flatMap(RESPVersion.init) else {
        context.reply(client) { $0.writeError("NOPROTO unsupported protocol version") }
        return .done
      }
      version = asked
    }
    var index = 2
    while index < arguments.count {
      switch applyHelloOption(client, arguments, index) {
      case .result(let next): index = next
      case .over(let result): return result
      }
    }
    guard
      !client.admission.isRestricted || client.admission.isReserved
        || access.isOpenToOperators(client, .console)
    else {
      context.reply(client) { $0.writeError(ErrorReply.helloWithoutAuthentication) }
      return .done
    }
    if version != client.version { client.upstream.unbindLink(of: client) }
    client.version = version
    context.reply(client) { self.writeHello(&$0, client) }
    return .done
  }

  private func applyHelloOption(_ client: Client, _ arguments: RequestArguments, _ index: Int)
    -> HelloOption
  {
    if arguments.matches(index, "AUTH"), index + 2 < arguments.count {
      guard mayCheckPassword(client, arguments, user: index + 1) else {
        return .over(.wait(.password))
      }
      guard isCorrect(client, user: arguments[index + 1], password: arguments[index + 2]) else {
        return .over(refusePassword(client))
      }
      admission.markAuthenticated(client)
      return .result(next: index + 3)
    }
    if arguments.matches(index, "SETNAME"), index + 1 < arguments.count {
      guard Client.isValidName(arguments[index + 1]) else {
        context.reply(client) { $0.writeError(ErrorReply.badName) }
        return .over(.done)
      }
      client.name = Array(arguments[index + 1])
      return .result(next: index + 2)
    }
    context.reply(client) {
      $0 += ErrorReply.quoting("ERR Syntax error in HELLO option ", arguments[index], "")
    }
    return .over(.done)
  }

  private func writeHello(_ out: inout [UInt8], _ client: Client) {
    out.writeMapHeader(7, client.version)
    out.writeBulk("server")
    out.writeBulk("redis")
    out.writeBulk("version")
    out.writeBulk(route(client).redisVersion)
    out.writeBulk("proto")
    out.writeInteger(Int64(client.version.rawValue))
    out.writeBulk("id")
    out.writeInteger(client.number)
    out.writeBulk("mode")
    out.writeBulk("standalone")
    out.writeBulk("role")
    out.writeBulk("master")
    out.writeBulk("modules")
    out.writeArrayHeader(0)
  }

  /// The delay after a client's first wrong password. It doubles with each further one.
  private static let penaltyMilliseconds: Int64 = 100

  private static let penaltyMillisecondsMax: Int64 = 2_000

  /// Returns false if the rate limit delays the check; the command is then handled again later.
  ///
  /// - Parameter position: The index of the user name, if one precedes the password.
  private func mayCheckPassword(
    _ client: Client, _ arguments: RequestArguments, user position: Int?
  ) -> Bool {
    guard configuration.guarded.contains(client.listenerKind),
      let password = arguments.argument((position ?? 0) + 1)
    else { return true }
    let digest = passwordDigest(client, password)
    let source = guessSource(client)
    switch context.host.withGuessLimit({ $0.verdict(source, digest, now: now) }) {
    case .wrong: return true
    case .look:
      // Keep arrival order, or new clients would starve the waiting ones.
      guard let other = passwordQueue.firstUnseen(of: source) else { return true }
      delayPasswordCheck(client, untilMilliseconds: other.dueMilliseconds, isWrong: false)
    case .wait(let time): delayPasswordCheck(client, untilMilliseconds: time, isWrong: false)
    }
    return false
  }

  /// The only user is `default`, whose name is not a secret.
  private func isCorrect(
    _ client: Client, user: UnsafeRawBufferPointer?, password: UnsafeRawBufferPointer
  ) -> Bool {
    guard user?.isExactly("default") != false else { return false }
    guard configuration.guarded.contains(client.listenerKind) else { return true }
    let digest = passwordDigest(client, password)
    let isKnown =
      context.host.withGuessLimit { $0.verdict(guessSource(client), digest, now: now) } == .wrong
    // An empty password means that none is set, and never matches.
    let secret = Array(configuration.password(client.listenerKind).utf8)
    if !isKnown, !secret.isEmpty, isEqualInConstantTime(Array(password), secret) { return true }
    if !isKnown {
      _ = context.host.withGuessLimit { limit in
        limit.wasWrong(guessSource(client), digest, now: now)
        return .wrong
      }
    }
    return false
  }

  /// Delays the error if the listener has a password that could be guessed.
  private func refusePassword(_ client: Client) -> Disposition {
    guard configuration.guarded.contains(client.listenerKind) else {
      context.reply(client) { $0.writeError(ErrorReply.wrongPassword) }
      return .done
    }
    client.wrongPasswordCount += 1
    let total = context.meter.refusedPassword()
    context.note(
      .passwordRefused(listenerKind: client.listenerKind, pid: client.peer?.pid ?? 0, total: total),
      about: "passwords at \(client.listenerKind)")
    let penalty = min(
      Self.penaltyMillisecondsMax,
      Self.penaltyMilliseconds << Int64(min(client.wrongPasswordCount - 1, 10)))
    delayPasswordCheck(client, untilMilliseconds: now + penalty, isWrong: true)
    return .doneBefore(.password)
  }

  private func delayPasswordCheck(_ client: Client, untilMilliseconds time: Int64, isWrong: Bool) {
    passwordQueue.add(
      PasswordQueue.Waiter(
        id: client.id, source: guessSource(client), dueMilliseconds: time, isWrong: isWrong))
  }

  private func guessSource(_ client: Client) -> GuessSource {
    client.peer.map { .user($0.uid) } ?? .tcp
  }

  /// Recognizes a wrong password without storing it. The hash changes with the listener's password.
  private func passwordDigest(_ client: Client, _ password: UnsafeRawBufferPointer) -> Int {
    var hasher = Hasher()
    hasher.combine(client.listenerKind)
    hasher.combine(configuration.password(client.listenerKind))
    hasher.combine(bytes: password)
    return hasher.finalize()
  }

  private static let wrongPasswordsMax = 8

  /// Resumes the clients whose password delay is over, in arrival order.
  func endPasswordWaits(resume: (Client) -> Void) {
    for wait in passwordQueue.takeDue(at: now) {
      guard let client = clients[wait.id], client.block == .password else { continue }
      context.waiting.endImmediately(client)
      if wait.isWrong {
        context.reply(client) { $0.writeError(ErrorReply.wrongPassword) }
        if client.wrongPasswordCount >= Self.wrongPasswordsMax {
          context.noteClientRefused(client, "wrong passwords (\(Self.wrongPasswordsMax))")
          context.finish(client)
        }
      }
      resume(client)
    }
  }
}
