// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Answers `KEYS` with a series of `SCAN` calls, so that Redis is never blocked.
struct KeysScanner: UpstreamComponent {
  let upstream: Upstream

  func handleKeys(_ client: Client, _ pattern: UnsafeRawBufferPointer) -> Disposition {
    guard client.order.isSettled else { return .wait(.settle) }
    guard let link = upstream.sharedLink(of: client), link.isReady, upstream.view.isServing else {
      return upstream.awaitMaster(client)
    }
    let isSilent = context.consumeReplyMode(client)
    let scan = KeysScan(position: client.order.issue(), pattern: Array(pattern), isSilent: isSilent)
    client.keysScan = scan
    sendScan(client, scan, cursor: "0", on: link)
    return .doneBefore(.reply)
  }

  private func sendScan(_ client: Client, _ scan: KeysScan, cursor: String, on link: Link) {
    var bytes: [UInt8] = []
    bytes.writeCommand([
      Array("SCAN".utf8), Array(cursor.utf8), Array("MATCH".utf8), scan.pattern,
      Array("COUNT".utf8), Array("1000".utf8),
    ])
    bytes.withUnsafeBytes { upstream.enqueue($0, client.id, scan.position, .keysScan, on: link) }
  }

  /// A cursor is invalid on another process, so the scan restarts.
  func restartKeys(_ client: Client, on link: Link) {
    guard var scan = client.keysScan else { return }
    scan.restart()
    client.keysScan = scan
    sendScan(client, scan, cursor: "0", on: link)
  }

  func continueKeys(_ client: Client, _ link: Link, _ reply: UnsafeRawBufferPointer) {
    guard var scan = client.keysScan else { return }
    let value = RESPValue(reply: reply, limits: configuration.replyLimits)
    guard let parts = value?.elements, parts.count == 2, let cursor = parts[0].text,
      let keys = parts[1].elements
    else {
      if case .error(let text)? = value { return endKeys(client, error: text) }
      return endKeys(client, error: "ERR KEYS failed: Redis sent an unexpected reply to SCAN")
    }
    for case .bulk(let key) in keys where !StampKey.matches(key) { scan.add(key) }
    client.keysScan = scan
    if scan.keys.count > configuration.keysMax {
      return endKeys(client, error: ErrorReply.tooManyKeys(configuration.keysMax))
    }
    if cursor == "0" {
      endKeys(client, error: nil)
    } else {
      sendScan(client, scan, cursor: cursor, on: link)
    }
  }

  func endKeys(_ client: Client, error: String?) {
    guard let scan = client.keysScan else { return }
    client.keysScan = nil
    var bytes: [UInt8] = []
    if let error {
      bytes.writeError(error)
    } else {
      bytes.writeArrayHeader(scan.keys.count)
      for key in scan.keys { bytes.writeBulk(key) }
    }
    if scan.isSilent { bytes = [] }
    bytes.withUnsafeBytes { context.answer(client, scan.position, $0) }
    if client.block == .reply { context.waiting.end(client) }
  }
}

/// The progress of a `KEYS` command.
struct KeysScan {
  let position: UInt64
  let pattern: [UInt8]
  /// The client asked for no reply (`CLIENT REPLY OFF`).
  let isSilent: Bool
  /// The keys in the order they were found; `SCAN` may name a key more than once.
  private(set) var keys: [[UInt8]] = []
  private var seen: Set<[UInt8]> = []

  init(position: UInt64, pattern: [UInt8], isSilent: Bool) {
    self.position = position
    self.pattern = pattern
    self.isSilent = isSilent
  }

  mutating func add(_ key: [UInt8]) { if seen.insert(key).inserted { keys.append(key) } }

  mutating func restart() { (keys, seen) = ([], []) }
}
