// SPDX-License-Identifier: Apache-2.0

/// The `VERSION` of a write, with the reads from which the client may have that version.
///
/// A failover can give the same number to different data, so only the data that was read satisfies
/// the version. The command keeps its own copy of the reads: while it runs, ``VersionReads`` may
/// evict them, and the session may move to another ID.
struct RequiredVersion: Sendable {
  let number: Int64
  /// Set if the session must not satisfy the version, even with an equal number.
  var isRejected = false
  private let history: VersionReads?
  private var reads: [VersionReads.Read] = []

  /// A version that the client has passed.
  init(_ number: Int64, of target: SessionTarget, _ context: SessionContext) {
    (self.number, history) = (number, context.reads)
    addRead(of: target.stored)
  }

  /// A version that the command has read itself.
  init(_ number: Int64, data: StoredData, _ context: SessionContext, at now: Int64) {
    (self.number, history) = (number, context.reads)
    if history != nil { reads = [VersionReads.Read(digest: data.digest, milliseconds: now)] }
  }

  /// The value of `expected` for ``Fragment/requireVersion``.
  var argument: [UInt8] { bytes(isRejected ? -number : number) }

  /// Adds the read that was recorded under another stored ID of the session, if there is one.
  mutating func addRead(of session: [UInt8]) {
    if let read = history?.read(of: session, version: number) { reads.append(read) }
  }

  func mayBeDiscarded(at now: Int64) -> Bool { !readsBeforeFailover(at: now).isEmpty }

  /// Whether a former master had something other than `data` under this version.
  func isReused(by data: @autoclosure () -> [UInt8]?, at now: Int64) -> Bool {
    readsBeforeFailover(at: now).contains {
      $0.differs(from: StoredData(bytes: data() ?? [], expandedBytes: nil).digest)
    }
  }

  private func readsBeforeFailover(at now: Int64) -> [VersionReads.Read] {
    reads.filter { history?.precedesFailover($0, at: now) == true }
  }
}
