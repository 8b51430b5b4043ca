// SPDX-License-Identifier: Apache-2.0
import RESP

/// What a new session, or a login, may say of itself.
struct LoginOptions {
  static let names = "USER, IDLE, ABSOLUTE, IP, BIND, META, LIMIT"

  private(set) var user: [UInt8] = []
  private(set) var idleSeconds: Int64?
  private(set) var absoluteSeconds: Int64?
  private(set) var address: Address?
  private(set) var binding: Binding?
  private(set) var meta: [UInt8] = []
  /// How many sessions the user may have; 0: it was not said.
  private(set) var limit: Int64 = 0
  /// Whether a session beyond the limit is refused; else the oldest ones end.
  private(set) var isRejecting = false

  /// Reads an option's value. False: the option is none of these.
  mutating func read(
    _ option: String, _ reader: inout ArgumentReader, _ configuration: SessionConfiguration
  ) throws(Refusal) -> Bool {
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

  /// All are read.
  func validate(_ reader: ArgumentReader) throws(Refusal) {
    guard limit == 0 || !user.isEmpty else {
      throw reader.failure("LIMIT requires USER")
    }
  }

  /// The fields of a session that these options set as they are.
  var fields: [(name: String, value: [UInt8])] {
    let values = [address.map { bytes($0.text) } ?? [], meta] + Binding.scriptArguments(binding)
    return zip(["ip", "meta", "network", "bits", "mode", "bind"], values).filter { !$1.isEmpty }
  }

  /// How a session comes into the index of the user who logs in.
  func enrolment(of stored: [UInt8], _ absoluteMilliseconds: Int64, nonce: [UInt8]) -> Enrolment {
    var enrolment = Enrolment(
      user: user, stored: stored, absoluteMilliseconds: absoluteMilliseconds, nonce: nonce)
    (enrolment.limit, enrolment.isRejecting) = (limit, isRejecting)
    return enrolment
  }

  static let limitReached = SessionReply.error(
    "\(ErrorWord.sessionLimit) the user has reached the session limit; end another session first")
}
