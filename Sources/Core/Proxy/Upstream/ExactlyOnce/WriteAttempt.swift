// SPDX-License-Identifier: Apache-2.0

/// A command or transaction that was sent, and whose connection or master was then lost.
struct WriteAttempt {
  struct Reply: Equatable {
    let bytes: [UInt8]
    let content: ReplyContent
    /// When the master sent it; nil if it was derived.
    var answered: Instant?
  }

  var stamp: Stamp?
  /// The reply that was held, if it had arrived.
  var reply: Reply?

  /// A reply that is delivered instead of `UNCERTAIN`, because its data may exist nowhere else.
  var data: [UInt8]? { reply?.content.isOnlyData == true ? reply?.bytes : nil }
}

extension HeldReply {
  var attempt: WriteAttempt {
    WriteAttempt(
      stamp: stamp, reply: .init(bytes: reply, content: facts.content, answered: answered))
  }
}
