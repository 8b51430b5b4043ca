// SPDX-License-Identifier: Apache-2.0
import Glibc
import RESP

/// A channel that apps must not publish on. Sentinels believe what they hear on theirs: a forged
/// message there leads all sentinels, and every host behind them, to any address.
enum OwnChannel: CaseIterable {
  case sentinels
  case gaps

  private var name: StaticString {
    switch self {
    case .sentinels: "__sentinel__:hello"
    case .gaps: "__holdfast__:gap"
    }
  }

  /// Where `PUBLISH` to this channel goes.
  var refusal: Route {
    switch self {
    case .sentinels:
      .forbidden(reason: "this channel is reserved for Sentinel; use another channel")
    case .gaps: .forbidden(reason: "this channel is reserved for Holdfast; use another channel")
    }
  }

  /// Where a script goes that names this channel.
  var scriptRefusal: Route {
    switch self {
    case .sentinels:
      .forbidden(reason: "scripts must not use __sentinel__:hello, which is reserved for Sentinel")
    case .gaps:
      .forbidden(reason: "scripts must not use __holdfast__:gap, which is reserved for Holdfast")
    }
  }

  /// The channel of this name.
  static func named(by bytes: UnsafeRawBufferPointer) -> OwnChannel? {
    allCases.first { bytes.isExactly($0.name) }
  }

  /// The channel whose name is in a script's body, or is one of its keys or arguments. Arguments
  /// are compared as a whole: they may hold any text. This is no full protection: a script can put
  /// a name together from pieces.
  /// - Parameter isEvaluated: Whether the script is run, as by `EVAL`: its body, digest or name
  ///   comes first. Otherwise a script is loaded.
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
