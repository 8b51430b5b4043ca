// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP

@testable import Proxy

/// What there is, one client's command, and what another client writes while the command's reply is
/// on its way.
struct RepeatedCase {
  /// Nil for a known case.
  let seed: UInt64?
  /// Makes the data.
  let before: [[[UInt8]]]
  /// Its reply is lost.
  let command: [[UInt8]]
  /// Another client's.
  let other: [[UInt8]]

  private static let table = CommandTable.standard
  private static let subjects = DataPatterns.subjects.dropLast() + [later]

  /// Forms that came with Redis 7.4 and later, or that the other lists leave out. A server that
  /// does not know them answers an error each time.
  private static let later = CommandPattern.list(
    """
    MSETEX 2 string value string value [ EX seconds | PXAT moments | KEEPTTL ]
    DELEX string
    HEXPIRE hash seconds FIELDS 1 field
    HPEXPIRE hash millis FIELDS 2 field field
    HEXPIREAT hash moment FIELDS 1 field
    HPEXPIREAT hash moments FIELDS 1 field
    HPERSIST hash FIELDS 1 field
    HGETEX hash [ EX seconds | PERSIST ] FIELDS 1 field
    HSETEX hash [ EX seconds | KEEPTTL ] FIELDS 1 field value
    HSET hash ( field value )...
    HDEL hash field
    XDELEX stream [ KEEPREF | DELREF | ACKED ] IDS 1 id
    XACKDEL stream group [ KEEPREF | DELREF | ACKED ] IDS 1 id
    XADD stream id field value
    XGROUP CREATE stream group 0 MKSTREAM
    XREADGROUP GROUP group consumer STREAMS stream '>'
    VADD zset VALUES 2 score score member
    VREM zset member
    VSETATTR zset member value
    GEORADIUSBYMEMBER geo member radius unit STORE geo
    GEOADD geo 13.361389 38.115556 'a' 15.087269 37.502669 'b'
    """)

  /// The same case for the same seed. In a pipeline both commands are one client's, and the first
  /// may be a read.
  init(seed: UInt64, isPipeline: Bool = false) {
    var random = SeededGenerator(seed: seed)
    let subject = random.pick(Array(Self.subjects))
    // Of one key of a type in most cases, so that commands meet.
    let isOfOneKey = !random.oneIn(4)
    func take(_ isFit: ([[UInt8]]) -> Bool) -> [[UInt8]] {
      var words: [[UInt8]] = []
      for _ in 0..<50 {
        let pattern = random.pick(random.oneIn(6) ? DataPatterns.generic : subject)
        words = pattern.arguments(&random, value: Vocabulary.value)
        if isOfOneKey { words = words.map(Self.firstKey) }
        if !words.isEmpty, isFit(words) { break }
      }
      return words
    }
    self.seed = seed
    before = (0..<random.number(in: 1..<12)).map { _ in take(Self.isWrite) }
    command = take { Self.isWrite($0) || isPipeline && Self.isRead($0) }
    other = take { Self.isWrite($0) && (isPipeline || !Self.takes($0)) }
  }

  /// Cases that chance finds rarely or never. Semicolons part the commands that make the data.
  static let known: [RepeatedCase] = [
    Self("ZADD z 0 b 2 c", "ZREMRANGEBYLEX z [b [c", "ZADD z 0 b 1 z"),
    Self(
      "XGROUP CREATE s g 0 MKSTREAM; XADD s 1 f v; XADD s 2 f v; "
        + "XREADGROUP GROUP g c COUNT 1 STREAMS s >; XREADGROUP GROUP g d STREAMS s >",
      "XGROUP DELCONSUMER s g c", "XAUTOCLAIM s g c 0 0 COUNT 1"),
    Self(
      (1...21_000).map { "XADD s \($0) f v" }.joined(separator: "; "), "XTRIM s MAXLEN ~ 10",
      "XADD s 30000 f v"),
    Self("HSET h a 1; EXPIRE h 1000", "HDEL h a", "HSET h a 2 b 2"),
    Self("SADD s b; EXPIRE s 1000", "SADD s a c", "SREM s a b"),
  ]

  /// The same for two commands of one client.
  static let knownPipelines = [
    Self("SET other 1", "EXPIRE s 100", "SADD s a"),
    Self("XADD s 3 f v", "XSETID s 1", "XTRIM s MAXLEN 0"),
  ]

  private init(_ before: String, _ command: String, _ other: String) {
    func words(_ line: Substring) -> [[UInt8]] { line.split(separator: " ").map { Array($0.utf8) } }
    seed = nil
    self.before = before.split(separator: ";").map(words)
    self.command = words(command[...])
    self.other = words(other[...])
  }

  /// `set:1` for `set:2` and `set:3`.
  private static func firstKey(_ word: [UInt8]) -> [UInt8] {
    let isKey = word.count > 2 && word[word.count - 2] == UInt8(ascii: ":")
    return isKey ? word.dropLast() + [UInt8(ascii: "1")] : word
  }

  /// The table's name of the command, and its class; nil: nothing that this is about.
  var classified: (name: String, replay: ReplayClass)? {
    guard Self.isWrite(command), !Self.takes(other) else { return nil }
    return Self.classify(command)
  }

  /// Whether two commands of one client can be judged: the first is no blocking one, nor one that
  /// answers by time.
  var isPipeline: Bool {
    Self.isWrite(other) && (Self.isWrite(command) || Self.isRead(command))
  }

  /// Whether the daemon sends both again, where they are one client's and have no replies.
  var isSentAgainAsPipeline: Bool {
    let (reader, client) = (CommandReader(), ClientID(slot: 0, serial: 1))
    let commands = [command, other].map { words in
      var bytes: [UInt8] = []
      bytes.writeCommand(words)
      return reader.facts(bytes, of: client, wasSent: true, hasRewrites: false, call: nil)
    }
    return isPipeline && Replay.verdicts(commands, policy: .standard) == [.resend, .resend]
  }

  static func isRead(_ words: [[UInt8]]) -> Bool {
    let byTime: Set = ["TTL", "PTTL", "OBJECT", "XPENDING", "XINFO"]
    guard !byTime.contains(String(decoding: words.first ?? [], as: UTF8.self)) else { return false }
    return RequestArguments.withView(of: words) { arguments in
      guard let index = table.find(arguments) else { return false }
      return table.facts(index).route == .pass && !isByTime(words)
        && table.replayClass(of: index, arguments: arguments) == .read
    }
  }

  private static func classify(_ words: [[UInt8]]) -> (name: String, replay: ReplayClass)? {
    RequestArguments.withView(of: words) { arguments in
      guard let index = table.find(arguments) else { return nil }
      return (table[index].name, table.replayClass(of: index, arguments: arguments))
    }
  }

  private static func isWrite(_ words: [[UInt8]]) -> Bool {
    RequestArguments.withView(of: words) { arguments in
      guard let index = table.find(arguments) else { return false }
      let facts = table.facts(index)
      return facts.isWrite && facts.route == .pass && !isByTime(words)
    }
  }

  /// What a blocking command finds depends on the moment.
  private static func isByTime(_ words: [[UInt8]]) -> Bool {
    words.contains { $0 == Array("BLOCK".utf8) } || words.last == Array("0.01".utf8)
  }

  /// Whether it takes an element by its place, or writes from one key to another. What was taken
  /// comes back where the write that put it there runs again: the guide to failovers says so.
  private static func takes(_ words: [[UInt8]]) -> Bool {
    // Where scores differ, a range of names is a run of neighbours in the order of scores.
    let takers: Set = ["ZPOPMIN", "ZPOPMAX", "ZMPOP", "ZREMRANGEBYRANK", "ZREMRANGEBYLEX"]
    return takers.contains(String(decoding: words.first ?? [], as: UTF8.self))
      || RequestArguments.withView(of: words) { arguments in
        guard let index = table.find(arguments) else { return false }
        var keys = 0
        arguments.forEachKey(table.facts(index).keys) { _ in keys += 1 }
        return keys > 1
      }
  }
}

extension RepeatedCase: CustomStringConvertible {
  var description: String {
    func text(_ words: [[UInt8]]) -> String {
      words.map { String(decoding: $0.prefix(40), as: UTF8.self).debugDescription }
        .joined(separator: " ")
    }
    return (seed.map { "HOLDFAST_SEED=\($0): " } ?? "")
      + "after \(before.suffix(12).map(text).joined(separator: "; ")): "
      + "\(text(command)), then \(text(other))"
  }
}
