// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

extension Client {
  /// Whether the new process could serve the client exactly as this one does.
  func mayBeHandedOver(_ configuration: ProxyConfiguration) -> Bool {
    entrance == .socket && !configuration.guarded.contains(.socket) && !admission.isReserved
      && !isClosed
      && !hasInputEnded && !isInputEnding && !isWatcher && replyMode == .on
      && !hasOwnDurability && pinned.isUntouched && deferred.mayHaveRunBefore <= order.issued
      && inputCount <= ConnectionState.inputBytesMax && (0...65_535).contains(database)
  }
}

/// The client state that is passed to the new process with its connection.
package struct ConnectionState: Equatable, Sendable {
  static let inputBytesMax = 64 << 10

  var version = RESPVersion.two
  /// Nil for the configured database.
  var database: Int?
  var name: [UInt8] = []
  var libraryName: [UInt8] = []
  var libraryVersion: [UInt8] = []
  /// Unprocessed input.
  var input: [UInt8] = []
  /// Replies that the kernel has not accepted. The new process writes them first.
  package var output: [UInt8] = []
  /// The deadline of the first command in `input` if it has already waited, on the monotonic clock.
  var deadlineMilliseconds: Int64 = 0
  /// When that command stops blocking, if it was interrupted.
  var blockedUntilMilliseconds: Int64?
  /// The locks that it holds.
  package var locks: [HeldLock] = []

  init(_ client: Client, _ configuration: ProxyConfiguration) {
    version = client.version
    if client.database != configuration.database { database = client.database }
    name = client.name
    libraryName = client.libraryName
    libraryVersion = client.libraryVersion
    input = Array(client.input[client.inputOffset...])
    if client.deadline.position >= client.order.issued {
      deadlineMilliseconds = client.deadline.milliseconds
    }
    blockedUntilMilliseconds = client.blockedUntilMilliseconds
  }

  /// Returns nil for an unknown format, which another release may send.
  package init?(_ value: RESPValue) {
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

  /// The serialized state.
  package var value: RESPValue {
    .array([
      .integer(Int64(version.rawValue)), database.map { .count($0) } ?? .null, .bulk(name),
      .bulk(libraryName), .bulk(libraryVersion), .bulk(input), .bulk(output),
      .integer(deadlineMilliseconds), blockedUntilMilliseconds.map { .integer($0) } ?? .null,
      .array(locks.map(\.value)),
    ])
  }

  /// Applies the state to a client that has just connected. The caller processes the input.
  func restore(_ client: Client) {
    client.version = version
    if let database { client.database = database }
    client.name = name
    client.libraryName = libraryName
    client.libraryVersion = libraryVersion
    client.deadline.restore(milliseconds: deadlineMilliseconds)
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
