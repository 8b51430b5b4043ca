// SPDX-License-Identifier: Apache-2.0
import RESP

/// The configuration and derived values that all session commands share.
package final class SessionContext: Sendable {
  let configuration: SessionConfiguration
  package let keys: SessionKeys
  let slidingPercent: [UInt8]
  let perUserMax: [UInt8]
  let erased: [UInt8]
  let tombstone: [UInt8]
  let pendingEpochs: PendingEpochs
  let events: RevocationEvents
  let reads: VersionReads?

  /// Creates the context for a configuration.
  package convenience init(_ configuration: SessionConfiguration) {
    self.init(configuration, pendingEpochs: PendingEpochs())
  }

  /// A context in which pending logouts apply, whatever epochs the master has.
  package init(
    _ configuration: SessionConfiguration, pendingEpochs: PendingEpochs, reads: VersionReads? = nil
  ) {
    self.reads = reads
    self.pendingEpochs = pendingEpochs
    self.configuration = configuration
    keys = SessionKeys(prefix: configuration.prefix, isCluster: configuration.isCluster)
    events = RevocationEvents(configuration)
    slidingPercent = bytes(configuration.slidingPercent)
    perUserMax = bytes(configuration.perUserMax)
    erased = bytes(configuration.erasedMilliseconds)
    tombstone = bytes(configuration.tombstoneSeconds * 1000)
  }

  var storesPlainIDs: Bool { configuration.idStorage == .plain }

  /// Smaller data compresses in a fraction of a millisecond.
  static let largeDataBytesMin = 16 << 10

  /// Returns a command's data if it is too large to compress on the event loop. Compress it on
  /// another thread before parsing the command.
  package func dataToPack(
    _ kind: SessionCommand.Kind, _ arguments: RequestArguments
  ) -> [UInt8]? {
    let data: UnsafeRawBufferPointer?
    switch kind {
    case .create: data = arguments.argument(1)
    case .set: data = arguments.argument(2)
    case .get, .touch, .regenerate, .destroy, .bind, .list, .kill, .logoutAll, .attach, .import,
      .login, .stats, .sweep, .lock, .extend, .unlock, .help:
      return nil
    }
    guard let data, data.count >= Self.largeDataBytesMin,
      data.count >= configuration.compressionBytesMin, data.count <= configuration.dataBytesMax
    else { return nil }
    return Array(data)
  }

  /// Parses a command into its state machine.
  func work(
    for command: SessionCommand, _ reader: inout ArgumentReader,
    _ random: inout some RandomNumberGenerator
  ) throws(CommandError) -> any SessionWork {
    switch command.kind {
    case .create, .import: return try create(&reader, &random)
    case .get: return try get(&reader)
    case .set: return try set(&reader, &random)
    case .touch: return try touch(&reader)
    case .regenerate: return try regenerate(&reader, &random)
    case .destroy: return destroy(&reader, &random)
    case .bind: return try bind(&reader)
    case .list: return try list(&reader)
    case .kill: return try kill(&reader, &random)
    case .logoutAll: return try logoutAll(&reader, &random)
    case .attach: return try attach(&reader)
    case .login: return try login(&reader, &random)
    case .stats: return try statistics(&reader)
    case .sweep: return try sweep(&reader)
    case .help: return try help(&reader)
    case .lock, .extend, .unlock:
      throw reader.failure("lock commands must be sent to the lock queue")
    }
  }

  /// Reads a session id. Returns nil if it is invalid.
  func target(_ reader: inout ArgumentReader) -> SessionTarget? {
    SessionID(reader.next()).map { target($0, reader) }
  }

  func target(_ id: SessionID, _ reader: borrowing ArgumentReader) -> SessionTarget {
    SessionTarget(id, configuration.idStorage, in: reader.request.namespace)
  }

  func nonce(_ random: inout some RandomNumberGenerator) -> [UInt8] {
    Hexadecimal.random(bytes: 8, &random)
  }

  func tooBig(_ data: [UInt8]) -> CommandError? {
    data.count <= configuration.dataBytesMax
      ? nil
      : CommandError(
        "\(ErrorWord.tooBig) the session data is \(data.count) bytes, which exceeds "
          + "sessions.dataBytes (\(configuration.dataBytesMax) bytes); nothing was written. Store less "
          + "in the session, or raise that setting"
      )
  }
}
