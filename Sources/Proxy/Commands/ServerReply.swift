// SPDX-License-Identifier: Apache-2.0

/// What an error reply of Redis says about the command it answers.
enum ServerReply: Equatable {
  /// The reply is the client's.
  case passThrough
  /// The node takes no writes, or is not the master: not executed.
  case notMaster
  /// The node became a replica while the command waited for data: nothing was taken.
  case demoted
  /// A wait for data has ended from outside (`CLIENT UNBLOCK`): nothing was taken.
  case unblocked
  /// Not executed now, maybe later.
  case tryLater
  /// Not executed: this script is not loaded.
  case noScript

  /// Whether a reply is null, in either version of the protocol.
  static func isNull(_ reply: UnsafeRawBufferPointer) -> Bool {
    reply.first == UInt8(ascii: "_") || reply.starts(with: "$-1".utf8)
      || reply.starts(with: "*-1".utf8)
  }

  /// Reads the first words of an error frame. They are from Redis 7.0 (`server.c`,
  /// `createSharedObjects`); Valkey writes its own name in them.
  ///
  /// - Parameter isScript: Whether the command runs a script. A script may return any words, also
  ///   those of Redis' own errors (``isRaised(_:)``).
  static func read(_ frame: UnsafeRawBufferPointer, isScript: Bool) -> ServerReply {
    guard let text = errorText(frame) else { return .passThrough }
    func begins(_ word: StaticString) -> Bool { starts(text, with: word) }
    if isReadOnly(text, isScript) || begins("MASTERDOWN Link with MASTER is down") {
      return .notMaster
    }
    // No script can wait for data.
    if !isScript {
      if begins("UNBLOCKED force") { return .demoted }
      if begins("UNBLOCKED client unblocked") { return .unblocked }
    }
    if refusal(text) != nil || isScript && refusal(unwrapped(text)) != nil { return .tryLater }
    if begins("NOSCRIPT No matching script") { return .noScript }
    return .passThrough
  }

  /// Whether an error has ended a script, and was not returned by it. Redis refuses a script's
  /// first write, or none (`script.c`, `scriptVerifyWriteCommandAllow`): nothing was written.
  static func isRaised(_ frame: UnsafeRawBufferPointer) -> Bool {
    errorText(frame).map { contains($0, ", on @user_") || isWrapped($0) } ?? false
  }

  private static func isWrapped(_ text: Slice<UnsafeRawBufferPointer>) -> Bool {
    starts(text, with: "ERR Error running script")
  }

  /// The error that has ended a script. Before Redis 7 the script's place stands in front of it.
  private static func unwrapped(
    _ text: Slice<UnsafeRawBufferPointer>
  ) -> Slice<UnsafeRawBufferPointer> {
    guard isWrapped(text), let end = text.firstRange(of: ": -".utf8)?.upperBound else {
      return text
    }
    return text[end...]
  }

  /// Whether the command was refused because the node is a replica: no write before it can have
  /// succeeded there either.
  private static func isReadOnly(
    _ text: Slice<UnsafeRawBufferPointer>, _ isScript: Bool
  ) -> Bool {
    let isRefused = starts(text, with: "READONLY You can't write against a read only replica")
    guard isScript else { return isRefused }
    // `script_lua.c`, `luaCallFunction`; `script.c`, `scriptPrepareForRun`; before Redis 7 a script
    // wraps the error.
    return isRefused && contains(text, ", on @user_")
      || starts(text, with: "READONLY Can not run script with write flag")
      || isWrapped(text) && contains(text, "-READONLY You can't write")
  }

  /// Redis' words where it refuses for a reason of its own: no memory, no disk, a script that does
  /// not end; nil: the error is about the command.
  ///
  /// - Parameter isScript: A script may return such an error itself, with anything behind the first
  ///   words: these alone are told.
  static func trouble(_ frame: UnsafeRawBufferPointer, isScript: Bool) -> String? {
    guard let text = errorText(frame), let words = refusal(text) ?? noMemory(text) else {
      return nil
    }
    guard !isScript else { return "\(words)" }
    let line = text.prefix { $0 != UInt8(ascii: "\r") }.prefix(300)
    // What follows is for whoever writes an app.
    return String(decoding: line, as: UTF8.self).split(separator: ". ").first.map(String.init)
  }

  /// What an error says, in either version of the protocol; nil: the reply is none.
  private static func errorText(
    _ frame: UnsafeRawBufferPointer
  ) -> Slice<UnsafeRawBufferPointer>? {
    switch frame.first {
    case UInt8(ascii: "-")?: frame.dropFirst()
    case UInt8(ascii: "!")?: afterFirstLine(frame)
    default: nil
    }
  }

  /// The first words of an error by which Redis refuses everything, or all writes, for now.
  private static func refusal(_ text: Slice<UnsafeRawBufferPointer>) -> StaticString? {
    let known: [StaticString] = [
      "LOADING Redis is loading", "LOADING Valkey is loading", "BUSY Redis is busy",
      "BUSY Valkey is busy", "NOREPLICAS Not enough good replicas",
      "MISCONF Redis is configured", "MISCONF Valkey is configured", "MISCONF Errors writing",
      "ERR max number of clients reached",
    ]
    return known.first { starts(text, with: $0) }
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

  private static func contains(_ text: Slice<UnsafeRawBufferPointer>, _ part: StaticString) -> Bool
  {
    var rest = text
    while rest.count >= part.utf8CodeUnitCount {
      if starts(rest, with: part) { return true }
      rest = rest.dropFirst()
    }
    return false
  }
}
