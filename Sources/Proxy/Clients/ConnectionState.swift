// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

extension Client {
  /// Whether another daemon can serve it as this one does.
  func mayBeHandedOver(_ configuration: ProxyConfiguration) -> Bool {
    entrance == .socket && !configuration.guarded.contains(.socket) && !isSurplus && !isClosed
      && !hasInputEnded && !isInputEnding && !isWatcher && replyMode == .on
      && !hasOwnDurability && pinned.isUntouched && mayHaveRunBefore <= order.issued
      && inputCount <= ConnectionState.inputBytesMax && (0...65_535).contains(database)
  }
}

/// What the daemon that takes a client's connection over must know of the client.
public struct ConnectionState: Equatable, Sendable {
  /// The longest input that is handed over.
  static let inputBytesMax = 64 << 10

  var version = RESPVersion.two
  /// Nil: that of the settings.
  var database: Int?
  var name: [UInt8] = []
  var libraryName: [UInt8] = []
  var libraryVersion: [UInt8] = []
  /// What the client has sent and no daemon has taken.
  var input: [UInt8] = []
  /// Replies that the system has not taken yet. The next daemon writes them before all others.
  public var output: [UInt8] = []
  /// Until when the first command of that input is tried, if it had to wait already. Times are
  /// those of the host's monotonic clock.
  var deadlineMilliseconds: Int64 = 0
  /// When that command stops waiting for data, if it has waited already.
  var blockedUntilMilliseconds: Int64?
  /// The locks that it holds.
  public var locks: [HeldLock] = []

  init(_ client: Client, _ configuration: ProxyConfiguration) {
    version = client.version
    if client.database != configuration.database { database = client.database }
    name = client.name
    libraryName = client.libraryName
    libraryVersion = client.libraryVersion
    input = Array(client.input[client.inputOffset...])
    if client.deadlinePosition >= client.order.issued {
      deadlineMilliseconds = client.deadlineMilliseconds
    }
    blockedUntilMilliseconds = client.blockedUntilMilliseconds
  }

  /// Nil where the value is not understood, as that of another version may be.
  public init?(_ value: RESPValue) {
    guard let fields = value.elements, fields.count == 10,
      let version = fields[0].integerValue.flatMap({ RESPVersion(rawValue: UInt8(clamping: $0)) }),
      case .bulk(let name) = fields[2], case .bulk(let libraryName) = fields[3],
      case .bulk(let libraryVersion) = fields[4], case .bulk(let input) = fields[5],
      case .bulk(let output) = fields[6], let deadline = fields[7].integerValue,
      let locks = fields[9].elements
    else { return nil }
    self.version = version
    database = fields[1].integerValue.map { Int(min(max($0, 0), 65_535)) }
    self.name = name
    self.libraryName = libraryName
    self.libraryVersion = libraryVersion
    self.input = input
    self.output = output
    deadlineMilliseconds = max(0, deadline)
    blockedUntilMilliseconds = fields[8].integerValue.map { max(0, $0) }
    self.locks = locks.compactMap(HeldLock.init)
  }

  /// The state for another process.
  public var value: RESPValue {
    .array([
      .integer(Int64(version.rawValue)), database.map { .count($0) } ?? .null, .bulk(name),
      .bulk(libraryName), .bulk(libraryVersion), .bulk(input), .bulk(output),
      .integer(deadlineMilliseconds), blockedUntilMilliseconds.map { .integer($0) } ?? .null,
      .array(locks.map(\.value)),
    ])
  }

  /// Makes a client that has just connected what it was. Its input is the caller's to take.
  func restore(_ client: Client) {
    client.version = version
    if let database { client.database = database }
    client.name = name
    client.libraryName = libraryName
    client.libraryVersion = libraryVersion
    client.deadlineMilliseconds = deadlineMilliseconds
    if let blockedUntilMilliseconds {
      client.pinned.blocksAgain(at: 0, untilMilliseconds: blockedUntilMilliseconds)
    }
  }
}

extension HeldLock {
  fileprivate init?(_ value: RESPValue) {
    guard let fields = value.elements, fields.count == 5, case .bulk(let key) = fields[0],
      case .bulk(let token) = fields[2], let expiry = fields[3].integerValue
    else { return nil }
    self.init(
      name: LockName(key, database: fields[1].integerValue.map { Int(clamping: $0) }),
      token: token, expiryMilliseconds: max(0, expiry),
      isConnectionScope: fields[4].integerValue == 1)
  }

  fileprivate var value: RESPValue {
    .array([
      .bulk(name.key), name.database.map { .count($0) } ?? .null, .bulk(token),
      .integer(expiryMilliseconds), .count(isConnectionScope ? 1 : 0),
    ])
  }
}
