// SPDX-License-Identifier: Apache-2.0

/// What an error reply of Redis says about the command it answers.
enum ServerReply: Equatable {
  /// The reply goes to the client.
  case passThrough
  /// Not executed: the node is read-only or is not the master.
  case notMaster
  /// The node became a replica while the command was blocked. Nothing was consumed.
  case demoted
  /// `CLIENT UNBLOCK` interrupted the command. Nothing was consumed.
  case unblocked
  /// Not executed now, maybe later.
  case tryLater
  /// Not executed: this script is not loaded.
  case noScript

  static func isNull(_ reply: UnsafeRawBufferPointer) -> Bool {
    reply.first == UInt8(ascii: "_") || reply.starts(with: "$-1".utf8)
      || reply.starts(with: "*-1".utf8)
  }

  /// A state in which a node rejects commands without executing them.
  enum Rejection: Equatable {
    case readOnly, masterDown, loading, busy, noReplicas, diskError

    /// Whether only writes are rejected, so that a script can run up to its first write.
    var isWritesOnly: Bool { self == .readOnly || self == .noReplicas || self == .diskError }
  }

  /// How each rejection begins (`server.c`, `createSharedObjects`; `script.c`,
  /// `scriptPrepareForRun`). The text that follows differs between servers.
  private static let rejections: [(prefix: StaticString, rejection: Rejection)] = [
    ("READONLY You can't write against a read only replica", .readOnly),
    ("READONLY Can not run script with write flag", .readOnly),
    ("MASTERDOWN Link with MASTER is down", .masterDown),
    ("LOADING Redis is loading", .loading), ("LOADING Valkey is loading", .loading),
    ("BUSY Redis is busy", .busy), ("BUSY Valkey is busy", .busy),
    ("ERR max number of clients reached", .busy),
    ("NOREPLICAS Not enough good replicas", .noReplicas),
    ("MISCONF Redis is configured", .diskError), ("MISCONF Valkey is configured", .diskError),
    ("MISCONF Errors writing", .diskError),
  ]

  /// Classifies a reply by its text.
  ///
  /// - Parameter isScript: Whether the command runs a script. A script can imitate any error, so
  ///   the result is then only a claim, which its source or a ``ScriptProbe`` must confirm.
  static func read(_ frame: UnsafeRawBufferPointer, isScript: Bool) -> ServerReply {
    guard let text = errorText(frame) else { return .passThrough }
    func begins(_ word: StaticString) -> Bool { starts(text, with: word) }
    if let rejection = rejection(frame, isScript: isScript) {
      return rejection == .readOnly || rejection == .masterDown ? .notMaster : .tryLater
    }
    // A script cannot block.
    if !isScript {
      if begins("UNBLOCKED force") { return .demoted }
      if begins("UNBLOCKED client unblocked") { return .unblocked }
    }
    if begins("NOSCRIPT No matching script") { return .noScript }
    return .passThrough
  }

  /// Returns the rejection that a reply names, if any.
  static func rejection(_ frame: UnsafeRawBufferPointer, isScript: Bool) -> Rejection? {
    guard let whole = errorText(frame) else { return nil }
    var text = isScript ? unwrapped(whole) : whole
    // `EXEC` is rejected if the node's state has changed since its commands were queued.
    let abort: StaticString = "EXECABORT Transaction discarded because of: "
    if !isScript, starts(text, with: abort) { text = text.dropFirst(abort.utf8CodeUnitCount) }
    return rejections.first { starts(text, with: $0.prefix) }?.rejection
  }

  /// How the errors begin with which Redis declines to start a script (`eval.c`, `functions.c`).
  private static let scriptRefusals: [StaticString] = [
    "NOSCRIPT No matching script", "ERR Function not found", "ERR Error compiling script",
    "ERR Number of keys can't be", "ERR Bad number of keys provided",
  ]

  /// Whether a script's error says that the script was not started.
  static func isScriptNotStarted(_ frame: UnsafeRawBufferPointer) -> Bool {
    guard let text = errorText(frame) else { return false }
    return scriptRefusals.contains { starts(text, with: $0) }
  }

  static func isOutOfMemory(_ frame: UnsafeRawBufferPointer) -> Bool {
    errorText(frame).flatMap(noMemory) != nil
  }

  /// Removes the location that Redis 6 puts before the error of `redis.call` or `redis.pcall`.
  private static func unwrapped(
    _ text: Slice<UnsafeRawBufferPointer>
  ) -> Slice<UnsafeRawBufferPointer> {
    guard starts(text, with: "ERR Error running script") || starts(text, with: "@user_script"),
      let end = text.firstRange(of: ": -".utf8)?.upperBound
    else { return text }
    return text[end...]
  }

  /// Returns the error text if the server has a fault, such as a full memory or disk or a hanging
  /// script. Returns nil if the error is about the command.
  ///
  /// - Parameter isScript: A script can imitate such an error with any suffix, so only its fixed
  ///   prefix is returned.
  static func trouble(_ frame: UnsafeRawBufferPointer, isScript: Bool) -> String? {
    guard let text = errorText(frame), let words = refusal(text) ?? noMemory(text) else {
      return nil
    }
    guard !isScript else { return "\(words)" }
    let line = text.prefix { $0 != UInt8(ascii: "\r") }.prefix(300)
    // The rest of the text is advice for app developers.
    return String(decoding: line, as: UTF8.self).split(separator: ". ").first.map(String.init)
  }

  /// Returns an error's text in either protocol version, or nil if the reply is not an error.
  private static func errorText(
    _ frame: UnsafeRawBufferPointer
  ) -> Slice<UnsafeRawBufferPointer>? {
    switch frame.first {
    case UInt8(ascii: "-")?: frame.dropFirst()
    case UInt8(ascii: "!")?: afterFirstLine(frame)
    default: nil
    }
  }

  /// Returns the prefix of an error by which Redis temporarily rejects all commands or all writes.
  private static func refusal(_ text: Slice<UnsafeRawBufferPointer>) -> StaticString? {
    guard let match = rejections.first(where: { starts(text, with: $0.prefix) }) else { return nil }
    return match.rejection == .readOnly || match.rejection == .masterDown ? nil : match.prefix
  }

  private static func noMemory(_ text: Slice<UnsafeRawBufferPointer>) -> StaticString? {
    let words: StaticString = "OOM command not allowed"
    return starts(text, with: words) ? words : nil
  }

  private static func afterFirstLine(_ frame: UnsafeRawBufferPointer) -> Slice<
    UnsafeRawBufferPointer
  > {
    let end = frame.firstIndex(of: UInt8(ascii: "\n")) ?? frame.startIndex
    return frame[(end + 1)...]
  }

  private static func starts(_ text: Slice<UnsafeRawBufferPointer>, with word: StaticString) -> Bool
  {
    word.withUTF8Buffer { text.starts(with: $0) }
  }
}

extension ServerReply {
  /// Whether a reply is an error that says the node cannot execute the command right now.
  static func isTransient(_ frame: UnsafeRawBufferPointer) -> Bool {
    switch read(frame, isScript: false) {
    case .tryLater, .notMaster, .demoted: true
    case .passThrough, .noScript, .unblocked: false
    }
  }
}
