// SPDX-License-Identifier: Apache-2.0
import RESP

/// An error in a command's arguments. The text names the option and its allowed values. It never
/// repeats the input, which may be an id, a token or data.
struct CommandError: Error, Equatable {
  let text: String
  init(_ text: String) { self.text = text }
}

/// Reads a command's arguments from left to right.
struct ArgumentReader {
  /// Ten years; far below the point where milliseconds lose precision in Lua.
  static let secondsMax: Int64 = 315_360_000

  let command: SessionCommand
  /// The database that the client selected, if any.
  let clientDatabase: Int64?
  /// The command's data, if it was already compressed.
  var packed: StoredData?
  /// The time of day, which only `SESSION.SET` needs.
  var unixMilliseconds: Int64 = 0
  let request: SessionRequest
  private var arguments: RequestArguments { request.arguments }
  private var position = 1
  private var given: Set<String> = []

  init(
    _ command: SessionCommand, _ request: SessionRequest, clientDatabase: Int64? = nil
  ) throws(CommandError) {
    self.command = command
    self.clientDatabase = clientDatabase
    self.request = request
    guard arguments.count >= command.arity.lowerBound else {
      throw CommandError("ERR too few arguments; usage: \(command.name) \(command.usage)")
    }
    guard arguments.count <= command.arity.upperBound else {
      throw CommandError("ERR too many arguments; usage: \(command.name) \(command.usage)")
    }
  }

  /// The next argument. The arity check guarantees that it exists.
  mutating func next() -> [UInt8] {
    defer { position += 1 }
    return arguments.argument(position).map { Array($0) } ?? []
  }

  /// Compresses and then encrypts data for the session with this stored id.
  func stored(
    _ data: [UInt8], of session: [UInt8], _ configuration: SessionConfiguration,
    isCompressed: Bool = true
  ) -> StoredData {
    configuration.encryptionKeys.seal(
      packed
        ?? StoredData(
          packing: data, from: isCompressed ? configuration.compressionBytesMin : .max,
          level: configuration.compressionLevel),
      of: session)
  }

  /// The next option's name in uppercase, or nil at the end.
  mutating func option() throws(CommandError) -> String? {
    guard position < arguments.count else { return nil }
    let word = Self.word(arguments[position])
    guard given.insert(word).inserted else {
      throw failure("argument \(position) repeats an earlier option")
    }
    position += 1
    return word
  }

  static let invalidOption = "is not a valid option"

  func unknown(_ allowed: String) -> CommandError {
    failure("argument \(position - 1) \(Self.invalidOption); allowed: \(allowed)")
  }

  mutating func value(of option: String) throws(CommandError) -> [UInt8] {
    guard position < arguments.count else { throw failure("\(option) needs a value") }
    return next()
  }

  /// Reads an option's integer value.
  mutating func number(
    of option: String, in range: ClosedRange<Int64>, unit: String
  ) throws(CommandError) -> Int64 {
    let text = try value(of: option)
    guard text.count <= 19, !text.isEmpty, text.allSatisfy({ (0x30...0x39).contains($0) }),
      let number = Int64(String(decoding: text, as: UTF8.self)), range.contains(number)
    else {
      throw failure(
        "\(option) must be an integer from \(range.lowerBound) to \(range.upperBound) (\(unit))")
    }
    return number
  }

  mutating func seconds(of option: String) throws(CommandError) -> Int64 {
    try number(of: option, in: 1...Self.secondsMax, unit: "seconds")
  }

  mutating func wait() throws(CommandError) -> Int64 {
    try number(of: "WAIT", in: 0...3_600_000, unit: "milliseconds")
  }

  /// Reads the value of `LATER`, and returns whether the client is going to wait again if the lock
  /// is held. Such a refusal does not reach a visitor, so it is not reported.
  mutating func waitsLater() throws(CommandError) -> Bool {
    try number(of: "LATER", in: 0...Int64.max, unit: "milliseconds") > 0
  }

  mutating func route(of option: String) throws(CommandError) -> AppRoute {
    AppRoute(try value(of: option), in: request.namespace)
  }

  /// A random text by which a retry is recognized. It becomes a part of a lock's token.
  mutating func nonce() throws(CommandError) -> [UInt8] {
    let nonce = try value(of: "NONCE")
    guard (16...64).contains(nonce.count),
      nonce.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x66).contains($0 | 0x20) })
    else { throw failure("NONCE must be 16 to 64 random hexadecimal digits") }
    return nonce
  }

  mutating func rate() throws(CommandError) -> Int64 {
    try number(of: "RATE", in: 1...1_000_000, unit: "keys per second")
  }

  mutating func meta(_ configuration: SessionConfiguration) throws(CommandError) -> [UInt8] {
    let meta = try value(of: "META")
    guard (1...configuration.metaBytesMax).contains(meta.count) else {
      throw failure("META must be 1 to \(configuration.metaBytesMax) bytes long")
    }
    return meta
  }

  /// Consumes the next argument if it is one of these keywords.
  mutating func keyword(_ allowed: [String]) -> String? {
    guard position < arguments.count else { return nil }
    let word = Self.word(arguments[position])
    guard allowed.contains(word) else { return nil }
    position += 1
    return word
  }

  /// Reads a user ID, and returns its stored form.
  mutating func user(_ configuration: SessionConfiguration) throws(CommandError) -> [UInt8] {
    guard position < arguments.count else { throw failure("USER needs a value") }
    let user = next()
    guard (1...configuration.userBytesMax).contains(user.count) else {
      throw failure("the user ID must be 1 to \(configuration.userBytesMax) bytes long")
    }
    guard !user.elementsEqual(SessionCommand.everybody.utf8) else {
      throw failure("\(SessionCommand.everybody) is not a valid user ID because it means all users")
    }
    // The user's keys would have an empty hash tag, and so be in different hash slots.
    guard !configuration.isCluster || user.first != UInt8(ascii: "}") else {
      throw failure("on a cluster, the user ID must not begin with }")
    }
    return request.namespace.stored(user: user)
  }

  /// Throws inside `SESSION.IN`, for a command that is not limited to one namespace.
  func requireAllNamespaces(_ what: String) throws(CommandError) {
    guard !request.namespace.isNamed else {
      throw failure("\(what) covers all namespaces, so it cannot be used with SESSION.IN")
    }
  }

  /// The value of `ID`: a session id that the application generated.
  mutating func givenID() throws(CommandError) -> SessionID {
    guard let id = SessionID(try value(of: "ID")) else {
      throw failure("ID must be 16 to 256 printable ASCII characters without spaces")
    }
    return id
  }

  mutating func address() throws(CommandError) -> Address {
    guard let address = Address(try value(of: "IP")) else {
      throw failure("IP must be an IPv4 or IPv6 address")
    }
    return address
  }

  /// Reads a network and its optional mode.
  mutating func binding() throws(CommandError) -> Binding {
    guard let network = Network(try value(of: "BIND")) else {
      throw failure("BIND must be an IPv4 or IPv6 address, or a network in CIDR notation")
    }
    let mode = keyword(["ENFORCE", "REPORT"]).flatMap { Binding.Mode(rawValue: $0) }
    return Binding(network: network, mode: mode ?? .enforce)
  }

  /// Throws if any argument is left.
  func finish() throws(CommandError) {
    guard position >= arguments.count else {
      throw failure("unexpected argument \(position); usage: \(command.name) \(command.usage)")
    }
  }

  func failure(_ text: String) -> CommandError { CommandError("ERR \(command.name): \(text)") }

  static func word(_ bytes: UnsafeRawBufferPointer) -> String {
    // No option is longer, so a longer argument need not be decoded.
    bytes.count > 16 ? "" : String(decoding: bytes, as: UTF8.self).uppercased()
  }
}
