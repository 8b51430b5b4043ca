// SPDX-License-Identifier: Apache-2.0
import RESP

extension SessionContext {
  /// How much of a session ``SessionScript/get`` returns.
  enum Extent: String { case ttl, data, full }

  /// - Parameter isSliding: Whether the expiry may slide. A read must not wait for a write fence,
  ///   so it leaves that to the next read. No read waits for replicas to have the new expiry.
  func reading(
    _ extent: Extent, of stored: [UInt8], _ epochs: Epochs, from address: Address?,
    ignoresBinding: Bool = false, isSliding: Bool, intervalMilliseconds: Int64? = nil
  ) -> RedisCall {
    let compared = ignoresBinding ? bytes(SessionScript.anyAddress) : address?.hexadecimal ?? []
    return RedisCall(
      SessionScript.get, [keys.session(stored)],
      epochs.arguments + [
        compared, flag(isSliding), slidingPercent,
        address.map { bytes($0.text) } ?? [], bytes(extent.rawValue),
      ] + (intervalMilliseconds.map { [bytes($0)] } ?? []), isSliding ? .background : .read)
  }
}

extension Procedure {
  /// The index updates after a script has read a session. The reply may reveal a new id that an
  /// interrupted regeneration did not index.
  mutating func upkeep(of target: SessionTarget, after answer: ScriptAnswer, isFenced: Bool)
    -> [RedisCall]
  {
    flow.activation = Activation(target.stored, after: answer)
    guard !isFenced, let previous = target.previous, let user = flow.epochs.user else { return [] }
    return [context.renaming(previous, to: target.stored, of: user, mayWait: false)]
  }
}

extension ScriptAnswer {
  /// The log event, if any, for a read from outside the session's binding.
  func bindingNotes(of target: SessionTarget, from address: Address?) -> [SessionNote] {
    guard word == .mismatch || word == .ok && integer(1) == 0 else { return [] }
    return [
      .bindingMismatch(handle: target.handle, address: address?.text, isEnforced: word != .ok)
    ]
  }
}

extension SessionReply {
  static func bindingMismatch(hasAddress: Bool) -> SessionReply {
    let text =
      hasAddress
      ? "the session is bound to a different address or network"
      : "the session is bound to an address or network; pass the client's address with IP"
    return .error("\(ErrorWord.bindingMismatch) \(text)")
  }
}
