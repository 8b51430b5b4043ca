// SPDX-License-Identifier: Apache-2.0

/// The `VERSION` and `TOKEN` preconditions of a write.
struct WriteCondition {
  /// Lua cannot represent every integer above 2^53.
  static let versionMax: Int64 = 1 << 53

  private(set) var version: Int64?
  /// The token of the lock that must be held, or empty.
  private(set) var token: [UInt8] = []
  /// A turn's token is no precondition, because a turn is only a hint.
  private(set) var turn: TurnToken?

  var isEmpty: Bool { version == nil && token.isEmpty }

  func requiredVersion(of target: SessionTarget, _ context: SessionContext) -> RequiredVersion? {
    version.map { RequiredVersion($0, of: target, context) }
  }

  /// Reads an option's value. Returns false if it is not one of these options.
  mutating func read(
    _ option: String, _ reader: inout ArgumentReader
  ) throws(CommandError) -> Bool {
    switch option {
    case "VERSION":
      version = try reader.number(of: option, in: 1...Self.versionMax, unit: "version number")
    case "TOKEN":
      token = try reader.value(of: option)
      guard (1...256).contains(token.count) else {
        throw reader.failure("TOKEN must be a token returned by SESSION.LOCK")
      }
      if let parsed = TurnToken(token) { (turn, token) = (parsed, []) }
    default: return false
    }
    return true
  }
}
