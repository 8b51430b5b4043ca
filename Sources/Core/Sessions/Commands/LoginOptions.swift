// SPDX-License-Identifier: Apache-2.0
import RESP

/// The options that `CREATE`, `IMPORT` and `REGENERATE` share.
struct LoginOptions {
  static let names = "USER, IDLE, ABSOLUTE, IP, BIND, META, LIMIT"

  private(set) var user: [UInt8] = []
  private(set) var idleSeconds: Int64?
  private(set) var absoluteSeconds: Int64?
  private(set) var address: Address?
  private(set) var binding: Binding?
  private(set) var meta: [UInt8] = []
  /// Maximum sessions of the user, or 0 if not given.
  private(set) var limit: Int64 = 0
  /// Whether a session over the limit is refused. Otherwise the oldest are evicted.
  private(set) var isRejecting = false

  /// Reads an option's value. Returns false if it is not one of these options.
  mutating func read(
    _ option: String, _ reader: inout ArgumentReader, _ configuration: SessionConfiguration
  ) throws(CommandError) -> Bool {
    switch option {
    case "USER": user = try reader.user(configuration)
    case "IDLE": idleSeconds = try reader.seconds(of: option)
    case "ABSOLUTE": absoluteSeconds = try reader.seconds(of: option)
    case "IP": address = try reader.address()
    case "BIND": binding = try reader.binding()
    case "META": meta = try reader.meta(configuration)
    case "LIMIT":
      limit = try reader.number(of: option, in: 1...10_000, unit: "sessions")
      guard let word = reader.keyword(["EVICT", "REJECT"]) else {
        throw reader.failure("LIMIT n must be followed by EVICT or REJECT")
      }
      isRejecting = word == "REJECT"
    default: return false
    }
    return true
  }

  func validate(_ reader: ArgumentReader) throws(CommandError) {
    guard limit == 0 || !user.isEmpty else {
      throw reader.failure("LIMIT requires USER")
    }
  }

  /// The session fields that these options set directly.
  var fields: [(name: String, value: [UInt8])] {
    let values = [address.map { bytes($0.text) } ?? [], meta] + Binding.scriptArguments(binding)
    return zip(["ip", "meta", "network", "bits", "mode", "bind"], values).filter { !$1.isEmpty }
  }

  /// Describes how the session is added to its user's index.
  func addition(of stored: [UInt8], _ absoluteMilliseconds: Int64, nonce: [UInt8]) -> IndexAddition
  {
    var addition = IndexAddition(
      user: user, stored: stored, absoluteMilliseconds: absoluteMilliseconds, nonce: nonce)
    (addition.limit, addition.isRejecting) = (limit, isRejecting)
    return addition
  }

  static let limitReached = SessionReply.error(
    "\(ErrorWord.sessionLimit) the user has reached the session limit; end another session first")
}
