// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

/// An internal client that executes another client's commands on one shard.
///
/// To its upstream, a lane is an ordinary client of one master. Waits, retries and durability
/// therefore work on each shard exactly as they do with Sentinel.
final class Lane {
  enum Purpose {
    case commands
    /// The calls of session commands, which have no order among themselves.
    case calls
    /// Keyspace notifications.
    case listener
    /// Commands for all masters, at one that owns no slot. They never wait for its replicas: it may
    /// have no slot for the ``Barrier``'s key, or be about to join or leave the cluster.
    case slotlessMaster
  }

  struct Key: Hashable {
    let destination: ClusterPart.Destination
    var purpose = Purpose.commands
  }

  let key: Key
  let client: Client
  let owner: ClientID
  /// The parts whose replies are due, in order. A lane for calls has none.
  private var due: Deque<ClusterPart> = []
  /// Empty unless ``due`` is.
  var direct = DirectCommands()
  /// How many replies to the first part have arrived, and the first error among them.
  private var progress: (count: Int, error: [UInt8]?) = (0, nil)
  private var scanner: ReplyScanner
  /// The client's ``ReplyOrder/issued`` at the last ``checkIdle()``.
  private var checkedCount: UInt64?

  init(_ key: Key, client: Client, owner: ClientID, limits: ScanLimits) {
    self.key = key
    self.client = client
    self.owner = owner
    scanner = ReplyScanner(limits: limits)
  }

  func expect(_ part: ClusterPart) { due.append(part) }

  /// Returns whether it has been unused since the last call, and has no state that matters.
  func checkIdle() -> Bool {
    defer { checkedCount = client.order.issued }
    return checkedCount == client.order.issued && key.purpose != .listener && due.isEmpty
      && direct.count == 0 && client.order.isSettled && client.block == nil
      && client.pinned.isUntouched
      && !client.upstream.mayStillExecute(client)
  }

  /// Passes each direct command that the output answers to `body`, up to the first error, which may
  /// be a redirect. Returns the rest of the output.
  func matchDirect(
    _ output: UnsafeRawBufferPointer,
    _ body: (DirectCommands.Command, UnsafeRawBufferPointer) -> Void
  ) -> UnsafeRawBufferPointer {
    var offset = 0
    while offset < output.count, direct.count > 0,
      let frame = scanner.peekPlain(in: output, from: offset), let command = direct.popFirst()
    {
      body(command, UnsafeRawBufferPointer(rebasing: output[offset..<offset + frame.byteCount]))
      offset += frame.byteCount
    }
    return UnsafeRawBufferPointer(rebasing: output[offset...])
  }

  /// Passes each part that the lane's output answers to `body`, with its reply.
  func match(_ output: UnsafeRawBufferPointer, _ body: (ClusterPart, [UInt8]) -> Void) {
    var offset = 0
    while offset < output.count, let part = due.first,
      let frame = try? scanner.next(in: output, from: offset)
    {
      var reply = Array(UnsafeRawBufferPointer(rebasing: output[offset..<offset + frame.byteCount]))
      offset += frame.byteCount
      if case .transaction(_, let count) = part.payload {
        progress.count += 1
        guard progress.count == count else {
          if frame.isError, progress.error == nil { progress.error = reply }
          continue
        }
        if let cause = progress.error, reply.starts(with: "-EXECABORT".utf8) {
          reply = Redirect(cause) != nil ? cause : Self.abort(because: cause)
        }
        progress = (0, nil)
      }
      due.removeFirst()
      body(part, reply)
    }
  }

  /// The client has already seen `QUEUED` for the rejected command, so `EXEC` reports its error.
  private static func abort(because error: [UInt8]) -> [UInt8] {
    Array("-EXECABORT Transaction discarded because of: ".utf8) + error.dropFirst()
  }
}
