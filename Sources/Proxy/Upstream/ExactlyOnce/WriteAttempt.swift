// SPDX-License-Identifier: Apache-2.0

/// A command or transaction that was sent, and whose connection or master was then lost.
struct WriteAttempt {
  struct Reply: Equatable {
    let bytes: [UInt8]
    let content: ReplyContent
  }

  enum Verdict: Equatable {
    /// The master lacks the write, which therefore counts as never sent.
    case resend
    /// The master has the write. This reply is released once its replicas do too.
    case keep(Reply)
    /// ``Replay`` decides, as it does without stamps.
    case unresolved
  }

  var stamp: Stamp?
  /// The reply that was held, if it had arrived.
  var reply: Reply?

  /// A reply that is delivered instead of `UNCERTAIN`, because its data may exist nowhere else.
  var data: [UInt8]? { reply?.content == .data ? reply?.bytes : nil }

  /// - Parameter publishes: Subscribers may have a message although no replica does.
  func verdict(_ finding: Stamp.Finding, publishes: Bool) -> Verdict {
    switch finding {
    case .absent: publishes ? .unresolved : .resend
    case .present: reply.map(Verdict.keep) ?? .unresolved
    case .unknown: .unresolved
    }
  }
}

extension HeldReply {
  var attempt: WriteAttempt {
    WriteAttempt(stamp: stamp, reply: .init(bytes: reply, content: facts.content))
  }
}
