// SPDX-License-Identifier: Apache-2.0
import RESP

/// The differences from a plain Redis that `guides/cluster.md` documents, in addition to
/// ``Differences``. Each rule quotes the guide.
enum ClusterDifferences {
  /// Whether the replies are acceptable, and both sides are still in the same state.
  static func allow(_ exchange: Exchange, isOpen: Bool) -> Bool {
    if let code = exchange.request.cluster?.refusal { return isRefused(exchange, with: code) }
    return Differences.allow(exchange, isOpen: isOpen) || rules.contains { $0(exchange) }
  }

  /// Whether the daemon has refused, as documented, a request that the plain Redis has executed.
  /// The refusal depends on the connection's current shard, which ``ClusterModel`` cannot know.
  ///
  /// - Parameter movedSlot: The slot that moved just before the sequence, if any.
  static func endsComparison(_ exchange: Exchange, executed: [Request], movedSlot: HashSlot?)
    -> Bool
  {
    if executed.contains(where: { isRefusedByNodes($0, in: exchange) }) { return true }
    // "If Redis rejects a command while queuing it, only that slot's commands are discarded."
    if exchange.request.cluster?.isSplit == true, exchange.plainStarts(with: "-EXECABORT ") {
      return exchange.holdfastContains("-EXECABORT Transaction discarded because of: ")
    }
    let watched = exchange.request.cluster?.watchedSlot
    let hasWatchedSlotMoved = watched != nil && watched == movedSlot
    // "If a watched slot moves, `EXEC` returns nil."
    if exchange.request.name == "EXEC" { return hasWatchedSlotMoved && exchange.isHoldfastNil }
    // "A connection that is watching keys or is subscribed cannot block on another shard."
    // "Subscribers are connected to one master."
    guard exchange.holdfastStarts(with: "-DENIED this connection watches keys or is subscribed")
    else { return false }
    let request = exchange.request
    if request.name == "SSUBSCRIBE" { return exchange.isSubscribed }
    guard request.isBlocking else { return false }
    return exchange.isSubscribed || hasWatchedSlotMoved
      || watched != nil && watched != request.cluster?.slots.first
  }

  /// "The nodes themselves refuse `FAILOVER`, and `SORT` with most `BY` and `GET` patterns."
  private static func isRefusedByNodes(_ request: Request, in exchange: Exchange) -> Bool {
    request.name.hasPrefix("SORT") && exchange.holdfastContains("SORT denied in Cluster mode")
      || request.name == "FAILOVER" && exchange.holdfastContains("not allowed in cluster mode")
  }

  /// The syntax is checked before a command is refused.
  private static func isRefused(_ exchange: Exchange, with code: String) -> Bool {
    // `CLIENT REPLY` can suppress the reply.
    exchange.plain.isEmpty || exchange.holdfastStarts(with: "-\(code) ")
      || exchange.holdfastStarts(with: "-ERR wrong number of arguments")
  }

  private static func scannedKeys(_ frames: [[UInt8]]) -> [RESPValue]? {
    let reply = frames.first?.withUnsafeBytes { RESPValue(reply: $0, limits: ScanLimits()) }
    return reply?.elements?.last?.elements
  }

  private static let rules: [@Sendable (Exchange) -> Bool] = [
    // "Only database 0 is used, so `SELECT 1` is an error." The plain Redis has one database too.
    { exchange in
      ["SELECT", "MOVE", "COPY", "SWAPDB"].contains(exchange.request.name)
        && exchange.plainStarts(with: "-ERR ") && exchange.holdfastStarts(with: "-ERR ")
        && exchange.holdfastContains("not allowed") && exchange.holdfastContains("cluster")
    },
    // Without `STORE`, such a refusal leaves both sides with the same data.
    { exchange in
      isRefusedByNodes(exchange.request, in: exchange)
        && !exchange.request.arguments.contains(Array("STORE".utf8))
    },
    // `SELECT` and `SWAPDB` inside a transaction. With one database, `SWAPDB` has no effect.
    { exchange in
      let refusal = Array("-ERR SWAPDB is not allowed in cluster mode\r\n".utf8)
      guard exchange.request.name == "EXEC", let plain = exchange.plain.first,
        let holdfast = exchange.holdfast.first, holdfast.contains(refusal)
      else { return false }
      let lines = [plain, holdfast].map { $0.split(separator: 0x0A) }
      return lines[0].elementsEqual(lines[1]) { $0 == $1 || $1.elementsEqual(refusal.dropLast()) }
    },
    // Only this test has limited the plain Redis to one database.
    { exchange in
      var sixteen = exchange
      sixteen.plain = exchange.plain.map {
        $0.replacing("databases\r\n$1\r\n1\r".utf8, with: "databases\r\n$2\r\n16\r".utf8)
      }
      return exchange.request.name == "CONFIG|GET" && Differences.allow(sixteen, isOpen: false)
    },
    // `SCAN` covers all masters, but one call returns the keys of one master.
    { exchange in
      guard exchange.request.name == "SCAN", let all = scannedKeys(exchange.plain),
        let page = scannedKeys(exchange.holdfast)
      else { return false }
      return !exchange.holdfastStarts(with: "*2\r\n$1\r\n0\r") && page.allSatisfy(all.contains)
    },
    // "An error that Redis would report while queuing appears in the `EXECABORT` reply."
    { exchange in
      guard let cluster = exchange.request.cluster, cluster.isInTransaction,
        cluster.watchedSlot == nil
      else { return false }
      if exchange.request.name == "EXEC" {
        return exchange.plainStarts(with: "-EXECABORT ")
          && exchange.holdfastStarts(with: "-EXECABORT Transaction discarded because of: ")
      }
      return exchange.plainStarts(with: "-ERR unknown ") && exchange.holdfastStarts(with: "+QUEUED")
    },
    // "`PUBLISH` can return 0 for a message that is delivered."
    { exchange in
      var counted = exchange
      counted.holdfast = Array(exchange.plain.prefix(1) + exchange.holdfast.dropFirst())
      return exchange.request.name == "PUBLISH" && exchange.holdfastStarts(with: ":0\r")
        && Differences.allow(counted, isOpen: false)
    },
    // "`SCRIPT KILL`, `FUNCTION KILL` and `SHUTDOWN` return `DENIED`."
    { exchange in
      ["SCRIPT|KILL", "FUNCTION|KILL"].contains(exchange.request.name)
        && exchange.holdfastStarts(with: "-DENIED ")
    },
  ]
}

extension Exchange {
  var isHoldfastNil: Bool { holdfastStarts(with: "*-1\r") || holdfastStarts(with: "_\r") }

  func plainStarts(with text: String) -> Bool { plain.first?.starts(with: text.utf8) ?? false }

  func holdfastStarts(with text: String) -> Bool {
    holdfast.first?.starts(with: text.utf8) ?? false
  }

  func holdfastContains(_ text: String) -> Bool {
    holdfast.contains { $0.contains(Array(text.utf8)) }
  }
}

extension Request {
  var isBlocking: Bool {
    ["BLPOP", "BRPOP", "BLMOVE", "BZPOPMIN", "BZPOPMAX"].contains(name)
      || name == "XREAD" && word(1) == "BLOCK"
  }
}
