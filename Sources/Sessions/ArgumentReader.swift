// SPDX-License-Identifier: Apache-2.0
import RESP

/// Arguments that cannot be accepted. The text names option and what is allowed, and repeats
/// nothing of what was given: it may be an id, a token or data.
struct Refusal: Error, Equatable {
  let text: String
  init(_ text: String) { self.text = text }
}

/// Reads a command's arguments from left to right.
struct ArgumentReader {
  /// Ten years; far below the point where milliseconds lose precision in Lua.
  static let secondsMax: Int64 = 315_360_000

  let command: SessionCommand
  /// The database that the client selected; nil where nobody did.
  let clientDatabase: Int64?
  /// The command's data, if they were compressed before.
  var packed: StoredData?
  private let arguments: RequestArguments
  private var position = 1
  private var given: Set<String> = []

  /// Checks their number.
  init(
    _ command: SessionCommand, _ arguments: RequestArguments, clientDatabase: Int64? = nil
  ) throws(Refusal) {
    self.command = command
    self.clientDatabase = clientDatabase
    self.arguments = arguments
    guard arguments.count >= command.arity.lowerBound else {
      throw Refusal("ERR too few arguments; usage: \(command.name) \(command.usage)")
    }
    guard arguments.count <= command.arity.upperBound else {
      throw Refusal("ERR too many arguments; usage: \(command.name) \(command.usage)")
    }
  }

  /// The next argument, which the arity promises.
  mutating func next() -> [UInt8] {
    defer { position += 1 }
    return arguments.argument(position).map { Array($0) } ?? []
  }

  /// Data as Redis is to hold them: compressed, then encrypted.
  ///
  /// - Parameter session: The stored id of the session that they are for.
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

  /// The next option's name in upper case; nil at the end.
  mutating func option() throws(Refusal) -> String? {
    guard position < arguments.count else { return nil }
    let word = Self.word(arguments[position])
    guard given.insert(word).inserted else {
      throw failure("argument \(position) repeats an earlier option")
    }
    position += 1
    return word
  }

  /// The option just read is none of these.
  func unknown(_ allowed: String) -> Refusal {
    failure("argument \(position - 1) is not a valid option; allowed: \(allowed)")
  }

  /// The value behind an option.
  mutating func value(of option: String) throws(Refusal) -> [UInt8] {
    guard position < arguments.count else { throw failure("\(option) needs a value") }
    return next()
  }

  /// A whole number behind an option.
  mutating func number(
    of option: String, in range: ClosedRange<Int64>, unit: String
  ) throws(Refusal) -> Int64 {
    let text = try value(of: option)
    guard text.count <= 19, !text.isEmpty, text.allSatisfy({ (0x30...0x39).contains($0) }),
      let number = Int64(String(decoding: text, as: UTF8.self)), range.contains(number)
    else {
      throw failure(
        "\(option) must be an integer from \(range.lowerBound) to \(range.upperBound) (\(unit))")
    }
    return number
  }

  /// A time in seconds behind an option.
  mutating func seconds(of option: String) throws(Refusal) -> Int64 {
    try number(of: option, in: 1...Self.secondsMax, unit: "seconds")
  }

  /// The keys a second behind `RATE`.
  mutating func rate() throws(Refusal) -> Int64 {
    try number(of: "RATE", in: 1...1_000_000, unit: "keys per second")
  }

  /// What is behind `META`.
  mutating func meta(_ configuration: SessionConfiguration) throws(Refusal) -> [UInt8] {
    let meta = try value(of: "META")
    guard (1...configuration.metaBytesMax).contains(meta.count) else {
      throw failure("META must be 1 to \(configuration.metaBytesMax) bytes long")
    }
    return meta
  }

  /// The next argument if it is one of these words.
  mutating func keyword(_ allowed: [String]) -> String? {
    guard position < arguments.count else { return nil }
    let word = Self.word(arguments[position])
    guard allowed.contains(word) else { return nil }
    position += 1
    return word
  }

  /// A user's name.
  mutating func user(_ configuration: SessionConfiguration) throws(Refusal) -> [UInt8] {
    guard position < arguments.count else { throw failure("USER needs a value") }
    let user = next()
    guard (1...configuration.userBytesMax).contains(user.count) else {
      throw failure("the user ID must be 1 to \(configuration.userBytesMax) bytes long")
    }
    guard !user.elementsEqual(SessionCommand.everybody.utf8) else {
      throw failure("\(SessionCommand.everybody) is not a valid user ID because it means all users")
    }
    return user
  }

  /// The value of `ID`: a session id that the application generated.
  mutating func givenID() throws(Refusal) -> SessionID {
    guard let id = SessionID(try value(of: "ID")) else {
      throw failure("ID must be 16 to 256 printable ASCII characters without spaces")
    }
    return id
  }

  /// The address behind `IP`.
  mutating func address() throws(Refusal) -> Address {
    guard let address = Address(try value(of: "IP")) else {
      throw failure("IP must be an IPv4 or IPv6 address")
    }
    return address
  }

  /// A network and, if it follows, the mode.
  mutating func binding() throws(Refusal) -> Binding {
    guard let network = Network(try value(of: "BIND")) else {
      throw failure("BIND must be an IPv4 or IPv6 address, or a network in CIDR notation")
    }
    let mode = keyword(["ENFORCE", "REPORT"]).flatMap { Binding.Mode(rawValue: $0) }
    return Binding(network: network, mode: mode ?? .enforce)
  }

  /// Nothing may be left.
  func finish() throws(Refusal) {
    guard position >= arguments.count else {
      throw failure("unexpected argument \(position); usage: \(command.name) \(command.usage)")
    }
  }

  /// An error about this command.
  func failure(_ text: String) -> Refusal { Refusal("ERR \(command.name): \(text)") }

  private static func word(_ bytes: UnsafeRawBufferPointer) -> String {
    // No option is longer; what is longer need not be turned into a text.
    bytes.count > 16 ? "" : String(decoding: bytes, as: UTF8.self).uppercased()
  }
}
