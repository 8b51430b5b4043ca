// SPDX-License-Identifier: Apache-2.0
import RESP

/// `RENAME` or `RENAMENX` between two slots, as a read, a copy and a deletion. It is pure.
///
/// The source is deleted last, so an interruption can leave both keys, but never neither.
struct CrossSlotRename {
  enum Step: Equatable {
    /// Pipeline these commands to one slot, and pass their replies to ``received(_:bytesMax:)``.
    case send([[UInt8]], to: HashSlot)
    case reply([UInt8])
  }

  private enum Phase { case reading, copying, deleting }

  let source: [UInt8]
  let destination: [UInt8]
  /// False for `RENAMENX`.
  let replaces: Bool
  private var phase = Phase.reading

  init(source: [UInt8], destination: [UInt8], replaces: Bool) {
    self.source = source
    self.destination = destination
    self.replaces = replaces
  }

  var firstStep: Step {
    .send(["DUMP", "PTTL"].map { Self.command($0, source) }, to: HashSlot(key: source))
  }

  /// - Parameter bytesMax: The size limit for a request.
  mutating func received(_ replies: [[UInt8]], bytesMax: Int) -> Step {
    if let error = replies.lazy.compactMap(ReplyMerge.errorText).first {
      return .reply(reply(after: error))
    }
    switch phase {
    case .reading:
      phase = .copying
      return copy(after: replies, bytesMax: bytesMax)
    case .copying:
      phase = .deleting
      // `rewrites.tombstonePrefixes` would give a `DEL` a tombstone, which `RENAME` does not leave.
      return .send([Self.command("PEXPIRE", source, [Array("0".utf8)])], to: HashSlot(key: source))
    case .deleting: return .reply(Array((replaces ? "+OK\r\n" : ":1\r\n").utf8))
    }
  }

  private func copy(after replies: [[UInt8]], bytesMax: Int) -> Step {
    let values = replies.map { reply in
      reply.withUnsafeBytes { RESPValue(reply: $0, limits: ReplyMerge.limits) } ?? .null
    }
    // A TTL of -2 means that the key has expired since the dump.
    guard values.count == 2, case .bulk(let dump) = values[0], let left = values[1].integerValue,
      left >= -1
    else { return .reply(.error("ERR no such key")) }
    // For `RESTORE`, 0 means no expiry.
    let lifetime = Array(String(left == -1 ? 0 : max(1, left)).utf8)
    let options = replaces ? [Array("REPLACE".utf8)] : []
    let restore = Self.command("RESTORE", destination, [lifetime, dump] + options)
    guard restore.count <= bytesMax else { return .reply(.error(ErrorReply.tooLargeToRename)) }
    return .send([restore], to: HashSlot(key: destination))
  }

  /// An error may claim that nothing was executed only until the copy exists, and that everything
  /// was executed only after the deletion.
  private func reply(after error: String) -> [UInt8] {
    let code = error.prefix { $0 != " " }
    let wasExecuted = ErrorWord(of: error)?.wasExecuted ?? .no
    switch phase {
    case .reading where ErrorWord(of: error) == .tooBig: return .error(ErrorReply.tooLargeToRename)
    case .copying where code == "BUSYKEY": return Array(":0\r\n".utf8)
    case .copying where wasExecuted != .no, .deleting where ErrorWord(of: error) != .unreplicated:
      return .error(ErrorReply.partlyRenamed(code: code))
    case .reading, .copying, .deleting: return .error(error)
    }
  }

  private static func command(_ name: String, _ key: [UInt8], _ rest: [[UInt8]] = []) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.writeCommand([Array(name.utf8), key] + rest)
    return bytes
  }
}

extension ClusterRouter {
  /// Carries out a step of a client's rename, whose reply has this position.
  func perform(
    _ step: CrossSlotRename.Step, of rename: CrossSlotRename, for client: Client,
    at position: UInt64, isSilent: Bool
  ) {
    let state = client.joinCluster()
    switch step {
    case .reply(let reply): return complete(position, with: isSilent ? [] : reply, client, state)
    case .send(let commands, let slot):
      let request = ClusterRequest(
        of: client.id, at: position, .rename(rename, isSilent: isSilent), partCount: commands.count,
        deadlineMilliseconds: now + configuration.waitMilliseconds)
      for command in commands { request.keptBytes += command.count }
      keep(request.keptBytes, for: client, state)
      for (index, command) in commands.enumerated() {
        submit(ClusterPart(request, index: index, .slot(slot), .command(command)), of: client)
      }
    }
  }
}
