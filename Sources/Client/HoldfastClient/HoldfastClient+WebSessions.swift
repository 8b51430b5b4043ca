// SPDX-License-Identifier: Apache-2.0
import RESP

// The client chooses new ids here, so that it can repeat a command whose reply was lost.
extension HoldfastClient: WebSessionStore {
  /// How stale a device's last activity may be.
  static let slideSeconds = "60"

  /// Reads a session with `SESSION.GET`. See ``WebSessionStore/load(_:address:)``.
  public func load(_ id: SessionID, address: String?) async throws -> Session {
    var words = Words("SESSION.GET", id.text, "REASON")
    words.add("IP", address)
    words.add("SLIDE", Self.slideSeconds)
    let arguments = words.all
    return try Self.session(
      try await observed(arguments) { Self.endingProtection(try await send(arguments, true)) })
  }

  /// Reports an id that was replaced long enough ago as unknown.
  static func endingProtection(_ reply: RESPValue) -> RESPValue {
    guard case .error(let text) = reply, text.hasPrefix("\(ErrorWord.noSession) regenerated"),
      let age = text.split(separator: "(").last.flatMap({ Int64($0.prefix(while: \.isNumber)) }),
      age >= WebSession.protectionMilliseconds
    else { return reply }
    return .error("\(ErrorWord.noSession) unknown")
  }

  /// Creates a session with `SESSION.CREATE`. See ``WebSessionStore/start(_:_:)``.
  public func start(_ data: [UInt8], _ options: SessionOptions) async throws -> SessionID {
    let id = SessionID.random()
    var words = Words("SESSION.CREATE")
    words.add(data)
    words.add("ID", id.text)
    words.add(options)
    words.add("LOGIN", if: options.user != nil)
    do {
      try await command(words.all, isRepeatable: true)
    } catch HoldfastError.idTaken {
      // Only the first attempt can have taken a random id, but the limit may have rejected it.
      guard try await details(of: id, address: options.address) != nil else {
        throw HoldfastError.connectionLost(mayHaveRun: true)
      }
    }
    return id
  }

  /// Changes a session's id with `SESSION.REGENERATE`. See ``WebSessionStore/rotate(_:_:)``.
  public func rotate(_ id: SessionID, _ options: SessionOptions) async throws -> SessionID {
    var words = Words("SESSION.REGENERATE", id.text, "ID", SessionID.random().text, "GRACE", "0")
    words.add(options)
    words.add("LOGIN", if: options.user != nil)
    let reply = try await command(words.all, isRepeatable: true)
    return try Self.new(reply, ReplyFields.regenerate).id
  }

  /// Writes a session with `SESSION.SET … MERGE`. See
  /// ``WebSessionStore/merge(_:_:base:version:token:)``.
  public func merge(
    _ id: SessionID, _ data: [UInt8], base: [UInt8], version: Int64, token: LockToken?
  ) async throws {
    var words = Words("SESSION.SET", id.text)
    words.add(data)
    words.add("VERSION", "\(version)")
    words.add("MERGE", if: true)
    words.add(base)
    words.add("TOKEN", token?.text)
    try await command(words.all, isRepeatable: true)
  }
}
