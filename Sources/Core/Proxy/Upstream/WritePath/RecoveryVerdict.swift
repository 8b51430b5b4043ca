// SPDX-License-Identifier: Apache-2.0

/// What happens to a command or transaction whose connection or master was lost.
enum RecoveryVerdict: Equatable {
  enum Reason {
    /// The command may have taken effect, and must not do so twice.
    case mayHaveRun
    /// A retry would overtake a later write of the same client.
    case superseded
    /// A retry could block the next master too (``SlowReads``).
    case suspectedOfHang
  }

  case resend
  /// The master is being asked whether it has the write.
  case awaitLookup
  /// The master has the write. This reply is released once its replicas do too.
  case keep(WriteAttempt.Reply)
  case uncertain(Reason)
}

/// What is known about a command's earlier attempt. The default is that nothing is known.
struct RecoveryEvidence {
  /// Whether the master has the write; nil while that is being looked up.
  var finding: Stamp.Finding? = .unknown
  /// The reply to deliver if the master has the write.
  var reply: WriteAttempt.Reply?
  /// Subscribers may have a message although no replica does.
  var publishes = false
  var isSuspectedOfHang = false

  var provesNoEffect: Bool { finding == .absent && !publishes }

  /// Decides whether a write may be retried.
  ///
  /// - Parameter isRepeatable: Whether the write was never sent, or may take effect twice.
  func recoveryVerdict(isRepeatable: Bool, isSuperseded: Bool = false) -> RecoveryVerdict {
    if isSuspectedOfHang { return .uncertain(.suspectedOfHang) }
    guard let finding else { return .awaitLookup }
    if finding == .present, let reply { return .keep(reply) }
    guard isRepeatable || provesNoEffect else { return .uncertain(.mayHaveRun) }
    return isSuperseded ? .uncertain(.superseded) : .resend
  }
}
