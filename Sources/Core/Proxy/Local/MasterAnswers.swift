// SPDX-License-Identifier: Apache-2.0
import RESP

/// Caches the master's replies to `INFO` and `CONFIG GET` for a second. Clients that ask while a
/// question is in flight share its reply.
struct MasterAnswers {
  /// The maximum age of a cached reply.
  static let ageMilliseconds: Int64 = 1_000
  static let questionsMax = 16
  static let bytesMax = 1 << 20

  enum Answer {
    case info(InfoText)
    case settings([(name: [UInt8], value: [UInt8])])
    /// The master's error, as a whole frame.
    case error([UInt8])
    /// Larger than ``bytesMax``, or of an unexpected type.
    case unusable
  }

  enum Finding {
    case fresh(Answer)
    /// The question was sent on this connection, and the answer has not come.
    case asked(LinkID)
    /// There is no answer, or it is too old.
    case stale(Answer?)
  }

  private struct Question {
    let words: [[UInt8]]
    let number: UInt64
    let link: LinkID
    var askedMilliseconds: Int64
    var answer: Answer?
    var answeredMilliseconds: Int64 = 0
  }

  private var questions: [Question] = []
  private var count: UInt64 = 0
  private(set) var askers: [ClientID] = []

  private var process: (facts: ProcessFacts, milliseconds: Int64)?

  /// Returns the facts of the daemon's process. The kernel is asked at most once a second.
  mutating func processFacts(at now: Int64, _ ask: () -> ProcessFacts) -> ProcessFacts {
    if let process, now - process.milliseconds < Self.ageMilliseconds { return process.facts }
    let facts = ask()
    process = (facts, now)
    return facts
  }

  func find(_ words: [[UInt8]], nowMilliseconds now: Int64) -> Finding {
    guard let question = questions.first(where: { $0.words == words }) else { return .stale(nil) }
    guard let answer = question.answer else { return .asked(question.link) }
    // A slow reply is still fresh for the clients that waited for it.
    let isFresh =
      now - question.askedMilliseconds < Self.ageMilliseconds
      || question.answeredMilliseconds == now
    return isFresh ? .fresh(answer) : .stale(answer)
  }

  /// Records a question and returns its number, or nil if too many are pending.
  mutating func ask(
    _ words: [[UInt8]], on link: LinkID, nowMilliseconds now: Int64
  ) -> UInt64? {
    questions.removeAll { $0.words == words }
    if questions.count >= Self.questionsMax {
      guard let oldest = questions.firstIndex(where: { $0.answer != nil }) else { return nil }
      questions.remove(at: oldest)
    }
    count += 1
    questions.append(Question(words: words, number: count, link: link, askedMilliseconds: now))
    return count
  }

  /// Returns the arguments of a pending question.
  func question(of number: UInt64) -> [[UInt8]]? {
    questions.first { $0.number == number && $0.answer == nil }?.words
  }

  /// Stores a reply. If `isPassing`, it is a transient error, and only waiting clients get it.
  mutating func take(
    _ answer: Answer, isPassing: Bool, for number: UInt64, nowMilliseconds now: Int64
  ) {
    guard let index = questions.firstIndex(where: { $0.number == number }) else { return }
    questions[index].answer = answer
    questions[index].answeredMilliseconds = now
    if isPassing { questions[index].askedMilliseconds = now - Self.ageMilliseconds }
  }

  /// Forgets questions that no connection will answer. Returns whether there were any.
  mutating func dropLost(isCurrent: (LinkID) -> Bool) -> Bool {
    let before = questions.count
    questions.removeAll { $0.answer == nil && !isCurrent($0.link) }
    return questions.count < before
  }

  mutating func forgetSettings() {
    questions.removeAll { $0.words.first?.starts(with: "CONFIG".utf8) ?? false }
  }

  mutating func wait(_ client: ClientID) { askers.append(client) }

  mutating func takeAskers() -> [ClientID] {
    defer { askers = [] }
    return askers
  }
}

/// Names and values of settings as a client sees them.
enum SettingNames {
  /// Whether a setting may hold a secret. Redis shows passwords in clear text, and apps do not need
  /// them because the daemon authenticates for them.
  static func isSecret(_ name: [UInt8]) -> Bool {
    let name = String(decoding: name, as: UTF8.self).lowercased()
    return ["pass", "auth", "user", "secret"].contains { name.contains($0) }
  }

  /// The names that a command asks for, each once, as Redis answers them.
  static func names(_ arguments: RequestArguments) -> [[UInt8]] {
    var seen: Set<String> = []
    return (2..<min(arguments.count, 2 + InfoRequest.namesMax)).compactMap { index in
      guard arguments[index].count <= InfoRequest.nameBytesMax else { return nil }
      let isNew = seen.insert(String(decoding: arguments[index], as: UTF8.self).lowercased())
        .inserted
      return isNew ? Array(arguments[index]) : nil
    }
  }

  static func pairs(_ elements: [RESPValue]) -> [(name: [UInt8], value: [UInt8])] {
    stride(from: 0, to: elements.count, by: 2).compactMap { index in
      guard case .bulk(let name) = elements[index], case .bulk(let value) = elements[index + 1],
        !isSecret(name)
      else { return nil }
      return (name, value)
    }
  }
}
