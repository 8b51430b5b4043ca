// SPDX-License-Identifier: Apache-2.0
import RESP

// Collecting the evidence for a ``RecoveryVerdict``.
extension Stamps {
  /// - Parameter isChangedLater: See ``Replay/areChangedLater(_:)``.
  func evidence(
    of attempt: WriteAttempt, command: [UInt8], _ client: Client, isChangedLater: Bool
  ) -> RecoveryEvidence {
    evidence(of: attempt, [command], header: [], client) {
      [secondReply(to: command, isChangedLater: isChangedLater)]
    }
  }

  func evidence(of attempt: WriteAttempt, transaction: [[UInt8]], _ client: Client)
    -> RecoveryEvidence
  {
    var header: [UInt8] = []
    header.writeArrayHeader(transaction.count)
    return evidence(of: attempt, transaction, header: header, client) {
      let facts = transaction.map { upstream.retryFacts($0, of: client.id, 0, .client) }
      return zip(transaction, Replay.areChangedLater(facts)).map(secondReply)
    }
  }

  /// - Parameter secondReplies: These replace a lost reply if the master has the write.
  private func evidence(
    of attempt: WriteAttempt, _ commands: [[UInt8]], header: [UInt8], _ client: Client,
    secondReplies: () -> [SecondReply?]
  ) -> RecoveryEvidence {
    var evidence = RecoveryEvidence(
      finding: finding(of: attempt), reply: attempt.reply,
      publishes: commands.contains(where: reader.publishes))
    guard evidence.finding == .present, evidence.reply == nil, let stamp = attempt.stamp else {
      return evidence
    }
    let known = secondReplies().compactMap { $0 }
    guard known.count == commands.count else { return evidence }
    var bytes = header
    for second in known {
      var found: RESPValue? = .null
      if let read = second.read { found = reply(to: read, stamp.lookups) }
      if found == nil { evidence.finding = nil }
      guard let value = second.value(after: found ?? .null) else { return evidence }
      bytes.write(value, client.version)
    }
    if evidence.finding != nil { evidence.reply = .init(bytes: bytes, content: .acknowledgement) }
    return evidence
  }

  private func secondReply(to command: [UInt8], isChangedLater: Bool) -> SecondReply? {
    let second = reader.withArguments(context.withoutRewrites(command)) {
      SecondReply(to: $0, in: table)
    }
    // Strict replay accepts only `OK`, because any other reply can differ from the lost one.
    if configuration.replay == .strict, second?.constant != .simple("OK") { return nil }
    return isChangedLater && second?.constant == nil ? nil : second
  }
}
