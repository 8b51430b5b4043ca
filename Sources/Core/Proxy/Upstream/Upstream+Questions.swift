// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// `INFO`, `CONFIG GET` and `COMMAND INFO`, which are sent once for all clients that ask.
extension Upstream {
  /// Makes a client wait for the master's reply, and sends the question unless it is in flight.
  /// Returns false if no master can be asked now.
  func askMaster(_ client: Client, _ words: [[UInt8]]) -> Bool {
    if case .asked(let id) = answers.find(words, nowMilliseconds: now), links[id] != nil {
      answers.wait(client.id)
      return true
    }
    guard view.isServing, let link = linkForQuestions(of: client),
      let number = answers.ask(words, on: link.id, nowMilliseconds: now)
    else { return false }
    var bytes: [UInt8] = []
    bytes.writeCommand(words)
    bytes.withUnsafeBytes { enqueue($0, .nobody, number, .question, on: link) }
    answers.wait(client.id)
    return true
  }

  /// Prefers the client's own link, so that the reply is not older than its last command.
  func linkForQuestions(of client: Client) -> Link? {
    if let own = sharedLink(of: client), own.isReady { return own }
    return pool.all.first { $0.isShared && $0.isReady }
  }

  func receiveAnswer(_ number: UInt64, _ reply: UnsafeRawBufferPointer) {
    guard let words = answers.question(of: number), let command = words.first else { return }
    if words.starts(with: Self.commandInfo), let name = words.last {
      let entry = RESPValue(reply: reply)?.elements?.first?.elements
      reader.modules.classify(
        name, flags: entry?.dropFirst(2).first?.elements?.compactMap(\.text) ?? [])
    }
    answers.take(
      parseAnswer(reply, isInfo: command.elementsEqual("INFO".utf8)),
      isPassing: ServerReply.isTransient(reply), for: number, nowMilliseconds: now)
    wakeAskers()
  }

  private func parseAnswer(_ reply: UnsafeRawBufferPointer, isInfo: Bool) -> MasterAnswers.Answer {
    if reply.first == UInt8(ascii: "-") { return .error(Array(reply)) }
    guard reply.count <= MasterAnswers.bytesMax,
      let value = RESPValue(reply: reply, limits: configuration.replyLimits)
    else { return .unusable }
    switch value {
    case .bulk(let text), .verbatim(_, let text): return isInfo ? .info(InfoText(text)) : .unusable
    case .error(let text):
      var frame: [UInt8] = []
      frame.writeError(text)
      return .error(frame)
    case .array, .map:
      let elements = value.elements ?? []
      guard !isInfo, elements.count.isMultiple(of: 2) else { return .unusable }
      return .settings(SettingNames.pairs(elements))
    case .simple, .integer, .null, .set, .double, .boolean, .bigNumber, .push: return .unusable
    }
  }

  /// Resumes the clients that wait for a shared reply, which has arrived or never will.
  func wakeAskers() {
    for id in answers.takeAskers() {
      guard let client = clients[id], client.block == .answer else { continue }
      context.waiting.end(client)
    }
  }

  private static let commandInfo = [Array("COMMAND".utf8), Array("INFO".utf8)]

  /// Whether the client must wait until the master has said if an unknown command is a read.
  @inline(never) func awaitsFlags(_ client: Client, of arguments: RequestArguments) -> Bool {
    guard !client.isFailingFast, !arguments.isHTTP, !arguments.isOwnCommand,
      let name = reader.modules.unclassifiedName(arguments, at: Instant(now))
    else { return false }
    return askMaster(client, Self.commandInfo + [name])
  }

  enum SizeCheck {
    case fits
    /// Redis does not reveal its limits.
    case unknown
    /// The request was rejected, or waits for the limits.
    case stopped(Disposition)
  }

  /// Checks a request's longest argument against limits that are at most a second old.
  func checkSize(_ client: Client, argumentBytes: Int) -> SizeCheck {
    switch answers.find(RequestLimits.question, nowMilliseconds: now) {
    case .fresh(.settings(let settings)):
      let limits = RequestLimits(settings)
      guard let limit = limits.exceeded(by: argumentBytes) else {
        return limits.areKnown ? .fits : .unknown
      }
      context.noteClientRefused(client, "Redis' \(limit.name)")
      let text = ErrorReply.argumentTooLarge(argumentBytes, limit.name, limit.bytes)
      return .stopped(context.reject(client, .denied, text))
    case .fresh: return .unknown
    case .asked, .stale:
      guard !client.isFailingFast, askMaster(client, RequestLimits.question) else {
        return .unknown
      }
      return .stopped(.wait(.answer))
    }
  }
}
