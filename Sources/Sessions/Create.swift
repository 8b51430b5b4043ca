// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// `SESSION.CREATE`, and `SESSION.IMPORT` with the key that holds the data.
  func create(
    _ reader: inout ArgumentReader, _ random: inout some RandomNumberGenerator
  ) throws(Refusal) -> any SessionWork {
    let isImport = reader.command.kind == .import
    let first = reader.next()
    if !isImport, let tooBig = tooBig(first) { throw tooBig }
    var options = LoginOptions()
    var id: SessionID?
    while let option = try reader.option() {
      if option == "ID" {
        id = SessionID(try reader.value(of: option))
        guard id != nil else {
          throw reader.failure("ID has 16 to 256 letters, digits and signs of ASCII")
        }
      } else if try !options.read(option, &reader, configuration) {
        throw reader.unknown(LoginOptions.names + ", ID")
      }
    }
    try options.validate(reader)
    let target = SessionTarget(id ?? SessionID(random: &random), configuration.idStorage)
    let stored =
      isImport
      ? StoredData(bytes: [], expandedBytes: nil)
      : reader.stored(first, of: target.stored, configuration)
    let idle = options.idleSeconds ?? configuration.idleSeconds
    let absolute = options.absoluteSeconds ?? configuration.absoluteSeconds
    if options.user.isEmpty, id == nil, !isImport {
      return SessionVisit(
        self, target, stored, options, idleMilliseconds: idle * 1000,
        absoluteMilliseconds: absolute * 1000)
    }
    return SessionCreate(
      self, target, user: options.user,
      arguments: [
        prefix, target.stored, stored.bytes, stored.expandedBytes.map { bytes($0) } ?? [],
        bytes(idle * 1000), bytes(absolute * 1000), options.user, nonce(&random),
        options.address.map { bytes($0.text) } ?? [], options.meta,
      ] + Binding.scriptArguments(options.binding) + options.room + [
        tombstone, isImport ? try attachable(first, reader) : [], database,
        bytes(id == nil ? 0 : 1), perUserMax,
        // An import heeds the old key's times where none are given.
        bytes(options.idleSeconds == nil ? 0 : 1), bytes(options.absoluteSeconds == nil ? 0 : 1),
        erased,
      ], isImport: isImport)
  }
}

/// `SESSION.CREATE` and `SESSION.IMPORT`.
struct SessionCreate: SessionWork {
  private enum Phase {
    case creating
    /// The user's dead sessions are dropped first, where there are many.
    case tidying(IndexWalk)
    /// It is made of a framework's key, whose data are to be encrypted.
    case reading
    case encrypting
  }

  private let context: SessionContext
  private let new: SessionTarget
  private let user: [UInt8]
  private let arguments: [[UInt8]]
  private let isImport: Bool
  private var phase = Phase.creating
  private var isTidy = false
  private var evicted: [RESPValue] = []

  init(
    _ context: SessionContext, _ new: SessionTarget, user: [UInt8], arguments: [[UInt8]],
    isImport: Bool
  ) {
    self.context = context
    self.new = new
    self.user = user
    self.arguments = arguments
    self.isImport = isImport
  }

  mutating func start(isFenced: Bool, nowMilliseconds: Int64) -> SessionStep { call() }

  mutating func received(_ answer: RESPValue, nowMilliseconds: Int64) -> SessionStep {
    switch phase {
    case .creating: return ScriptAnswer(answer).map { created($0) } ?? .unexpected
    case .tidying(var walk):
      guard let page = ScriptAnswer(answer), walk.receivePage(page) else { return .unexpected }
      if let next = walk.next() {
        phase = .tidying(walk)
        return next
      }
      phase = .creating
      isTidy = true
      return call()
    case .reading:
      phase = .encrypting
      let key = context.keys.session(new.stored)
      return (try? context.rewriting(key, answer)) ?? finish()
    case .encrypting: return finish()
    }
  }

  private mutating func created(_ answer: ScriptAnswer) -> SessionStep {
    switch answer.word {
    case .ok:
      evicted += answer.handles(0)
      guard isImport, context.configuration.encryptionKeys.isWriting else { return finish() }
      phase = .reading
      return context.readingStored(context.keys.session(new.stored))
    case .limit: return .reply(LoginOptions.limitReached)
    case .taken:
      return .reply(
        .error("\(ErrorWord.idTaken) the id is or was another session's; make a new one"))
    case .none: return .reply(.noKey)
    case .more where answer[0] != .null:
      evicted += answer.handles(0)
      return call()
    case .more where !isTidy:
      var walk = IndexWalk(context, user: user, drops: true)
      let step = walk.next()
      phase = .tidying(walk)
      return step ?? .unexpected
    case .moved, .mismatch, .conflict, .lockLost, .more: return .unexpected
    }
  }

  /// The session is there, and its client must hear of it: `SWEEP REKEY` encrypts what is not.
  mutating func failed(_ word: ErrorWord?) -> SessionStep? {
    switch phase {
    case .creating, .tidying: nil
    case .reading, .encrypting: finish()
    }
  }

  private func finish() -> SessionStep { .reply(Self.reply(new, evicted: evicted)) }

  static func reply(_ new: SessionTarget, evicted: [RESPValue]) -> SessionReply {
    .fields([
      .init("id", .bulk(new.id.text)), .init("version", .integer(1)),
      .init("evicted", .array(evicted)), .init("handle", .text(new.handle)),
    ])
  }

  mutating func masterChanged() {
    guard case .tidying(var walk) = phase else { return }
    walk.restart()
    phase = .tidying(walk)
  }

  private func call() -> SessionStep {
    .call(
      SessionScript.create, keys: [context.keys.session(new.stored)],
      arguments + [bytes(isTidy ? 1 : 0), bytes(context.configuration.dataBytesMax)])
  }
}

extension ScriptAnswer {
  /// The handles in a text with commas.
  func handles(_ place: Int) -> [RESPValue] {
    (self[place].text ?? "").split(separator: ",").map { .text(String($0)) }
  }
}
