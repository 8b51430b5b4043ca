// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP
import Sessions

/// A channel that apps must not publish on. Sentinels trust the messages on their channel, so a
/// forged one could redirect every sentinel and host to any address.
enum OwnChannel: CaseIterable {
  case sentinels
  case gaps
  case revocations

  private var name: StaticString {
    switch self {
    case .sentinels: "__sentinel__:hello"
    case .gaps: "__holdfast__:gap"
    case .revocations: RevocationEvents.channel
    }
  }

  /// The route of a `PUBLISH` to this channel.
  var refusal: Route {
    switch self {
    case .sentinels:
      .forbidden(reason: "this channel is reserved for Sentinel; use another channel")
    case .gaps, .revocations:
      .forbidden(reason: "this channel is reserved for Holdfast; use another channel")
    }
  }

  /// The route of a script that names this channel.
  var scriptRefusal: Route {
    switch self {
    case .sentinels:
      .forbidden(reason: "scripts must not use __sentinel__:hello, which is reserved for Sentinel")
    case .gaps:
      .forbidden(reason: "scripts must not use __holdfast__:gap, which is reserved for Holdfast")
    case .revocations:
      .forbidden(
        reason: "scripts must not use __holdfast__:revocations, which is reserved for Holdfast")
    }
  }

  static func named(by bytes: UnsafeRawBufferPointer) -> OwnChannel? {
    allCases.first { bytes.isExactly($0.name) }
  }

  /// Whether a command subscribes to revocation events, and to no other channel but gaps and
  /// namespaces.
  static func subscribesToRevocations(_ arguments: RequestArguments) -> Bool {
    guard arguments.matches(0, "SUBSCRIBE") else { return false }
    let channels: [OwnChannel?] = (1..<arguments.count).map { arguments[$0] }
      .filter { RevocationEvents.selector(inChannel: $0) == nil }.map(named)
    return channels.contains(.revocations)
      && channels.allSatisfy { $0 == .revocations || $0 == .gaps }
  }

  /// Returns the channel that a script's body contains, or that equals one of its keys or
  /// arguments. Arguments are compared whole because they may hold any text. A script can evade
  /// this check by building the name from pieces.
  ///
  /// - Parameter isEvaluated: Whether the script is run, so that its body, digest or name comes
  ///   first. Otherwise it is being loaded.
  static func told(to arguments: RequestArguments, isEvaluated: Bool) -> OwnChannel? {
    for index in 1..<max(1, arguments.count) {
      let isBody = index == 1 || !isEvaluated
      let found = isBody ? within(arguments[index]) : named(by: arguments[index])
      if let found { return found }
    }
    return nil
  }

  /// The channel whose name is anywhere in a script's text.
  static func within(_ body: UnsafeRawBufferPointer) -> OwnChannel? {
    var rest = body
    while let start = rest.baseAddress,
      let underscore = memchr(start, Int32(UInt8(ascii: "_")), rest.count)
    {
      rest = UnsafeRawBufferPointer(rebasing: rest[(UnsafeRawPointer(underscore) - start)...])
      if let found = allCases.first(where: { rest.begins(with: $0.name) }) { return found }
      rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst())
    }
    return nil
  }
}

extension UnsafeRawBufferPointer {
  fileprivate func begins(with text: StaticString) -> Bool {
    text.withUTF8Buffer { starts(with: $0) }
  }
}
