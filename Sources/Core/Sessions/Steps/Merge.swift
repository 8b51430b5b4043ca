// SPDX-License-Identifier: Apache-2.0

/// The `MERGE` option of `SESSION.SET`: computes the data to write after a version conflict.
///
/// The merge runs in the daemon because Redis cannot read compressed or encrypted data.
struct SessionMerge: Sendable {
  enum Outcome {
    case write(StoredData)
    case unmergeable
    case tooManyMembers
    /// Another request has changed the key with this quoted name too.
    case overlap(ArraySlice<UInt8>)
    case refused(CommandError)
  }

  /// An attempt fails only if another write succeeded, so this many concurrent merges all succeed.
  static let attemptsMax = 512
  /// No further attempt begins after this much data was processed. It allows 64 concurrent merges
  /// of a 60 KiB session, and bounds the time that a large session takes on the event loop.
  static let processedBytesMax = 4 << 20
  private static let attemptsPerPause = 8

  private let base: [UInt8]
  private let data: [UInt8]
  /// `data` as the first attempt would have stored it.
  private let original: StoredData
  /// Without a check, it is computed at the first conflict, so that other writes parse nothing.
  private var changes: JSONChanges?
  var check: SaveCheck?
  /// Whether the caller has changed anything that another request must not overwrite.
  let isChange: Bool
  private var attempts = 0
  private var processedBytes = 0

  init(base: [UInt8], data: [UInt8], stored: StoredData, check: SaveCheck?) {
    self.base = base
    self.data = data
    self.check = check
    original = stored
    if check != nil, base != data { changes = try? JSONChanges(from: base, to: data) }
    isChange = changes.flatMap { check?.isChange($0) } ?? (base != data)
  }

  var isExhausted: Bool { attempts >= Self.attemptsMax || processedBytes >= Self.processedBytesMax }

  /// The backoff before the next attempt, if one is due. The write's nonce provides the jitter.
  func backoffMilliseconds(nonce: [UInt8]) -> Int64? {
    let (pauses, rest) = attempts.quotientAndRemainder(dividingBy: Self.attemptsPerPause)
    return pauses > 0 && rest == 0 ? 1 + Int64(nonce[pauses % nonce.count] % 32) : nil
  }

  /// Applies the caller's changes to `found`, the current data of the session with this stored id.
  ///
  /// - Parameter holdsLock: A lock's holder may have had effects outside the session, so its
  ///   changes are not checked.
  mutating func apply(
    to found: StoredData, of session: [UInt8], holdsLock: Bool, _ context: SessionContext
  ) -> Outcome {
    attempts += 1
    let configuration = context.configuration
    let bytesMax = configuration.dataBytesMax
    // SESSION.GET reports why data is unreadable.
    guard let current = try? configuration.encryptionKeys.open(found).decompressed(atMost: bytesMax)
    else { return .unmergeable }
    processedBytes += current.count
    if current == base { return .write(data == base ? found : original) }
    let merged: [UInt8]?
    do {
      if changes == nil, base.count <= bytesMax {
        processedBytes += base.count + data.count
        changes = try JSONChanges(from: base, to: data)
      }
      if let check, let changes, !holdsLock, let stored = try JSONMembers.split(current),
        let name = check.conflict(changes, with: stored)
      {
        return .overlap(name)
      }
      merged = try changes?.applied(to: current)
    } catch {
      return .tooManyMembers
    }
    guard let merged else { return .unmergeable }
    // Identical bytes leave the version unchanged, whichever key or compression level wrote them.
    if merged == current { return .write(found) }
    if let refusal = context.tooBig(merged) { return .refused(refusal) }
    // Compressing a large result here would stall the worker's other clients.
    let isSmall = merged.count < SessionContext.largeDataBytesMin
    let compressed = StoredData(
      packing: merged, from: isSmall ? configuration.compressionBytesMin : .max,
      level: configuration.compressionLevel)
    return .write(configuration.encryptionKeys.seal(compressed, of: session))
  }
}
