// SPDX-License-Identifier: Apache-2.0
import RESP

// Generates values and bytes that no well-behaved server or client would send.
extension SimulationRandom {
  /// Returns a boundary value that is likely to cause an overflow, or a random integer.
  package mutating func oddInteger() -> Int64 {
    if chance(60) { return pick(Self.edges) }
    if chance(40) { return Int64(number(-1000...100_000)) }
    return Int64.random(in: .min ... .max, using: &self)
  }

  private static let edges: [Int64] = [
    .min, .min + 1, .max, .max - 1, .max / 2, .max / 1000, -1, 0, 1, 2, 0x7FFF_FFFF, 0x8000_0000,
    -0x8000_0000, 0x1_0000_0000, 0x20_0000_0000_0000, 0x20_0000_0000_0001, -0x20_0000_0000_0000,
  ]

  /// Returns a plausible integer, or an extreme one with a probability of `percent`.
  package mutating func integer(odd percent: Double) -> Int64 {
    chance(percent) ? oddInteger() : pick([0, 1, 1, 2, 3, 100, 5000, 2_000_000_000_000] as [Int64])
  }

  package mutating func oddText() -> [UInt8] {
    switch number(0...15) {
    case 0: []
    case 1: Array("inf".utf8)
    case 2: Array("-nan".utf8)
    case 3: Array("1e309".utf8)
    case 4...6: Array("\(oddInteger())".utf8)
    case 7: Array("99999999999999999999".utf8)
    case 8: [0xC3, 0x28, 0, 0x0A, 0xFF]
    case 9: Array("a\r\n+OK\r\n".utf8)
    case 10: (0..<number(1...40)).map { _ in UInt8.random(in: 0...255, using: &self) }
    case 11: [UInt8](repeating: UInt8(ascii: "x"), count: chance(10) ? 70_000 : pick([255, 1024]))
    case 12: Array("5-5".utf8)
    case 13: Array(String(repeating: "e\u{301}", count: number(1...50)).utf8)
    default: Array(pick(["OK", "NONE", "master", "0", "1", " ", "-", ":", "127.0.0.1"]).utf8)
    }
  }

  /// Returns an arbitrary value, nested a few levels deep at most.
  package mutating func oddValue(depth: Int = 0) -> RESPValue {
    let kinds = depth < 4 ? 16 : 11
    switch number(0...kinds) {
    case 0...3: return .integer(oddInteger())
    case 4...6: return .bulk(oddText())
    case 7: return .simple(pick(["OK", "QUEUED", "PONG", "", "+", "RESET"]))
    case 8: return .null
    case 9: return .error(errorText())
    case 10: return oddScalar()
    case 11:
      return chance(5) ? .array([.array([]), .null, .array([.null])]) : .bulk(oddText())
    case 12: return .push(oddValues(depth))
    case 13: return .set(oddValues(depth))
    case 14:
      return .map(
        oddValues(depth).map { RESPValue.Pair(key: $0, value: oddValue(depth: depth + 1)) })
    default: return .array(oddValues(depth))
    }
  }

  private mutating func oddValues(_ depth: Int) -> [RESPValue] {
    (0..<pick([0, 1, 1, 2, 2, 3, 4, 5, 6, 8])).map { _ in oddValue(depth: depth + 1) }
  }

  private mutating func oddScalar() -> RESPValue {
    switch number(0...3) {
    case 0: .double(pick([.infinity, -.infinity, .nan, 0, -0.0, 1e308, .leastNonzeroMagnitude]))
    case 1: .boolean(chance(50))
    case 2: .bigNumber(pick(["0", "-1", "340282366920938463463374607431768211456"]))
    default: .verbatim(pick(["txt", "mkd"]), oddText())
    }
  }

  /// Returns an error message from Redis or Sentinel, or an invented one.
  package mutating func errorText() -> String {
    pick([
      "ERR unknown command", "ERR", "", "WRONGTYPE Operation against a key", "OOM command not",
      "READONLY You can't write against a read only replica.", "MASTERDOWN Link with MASTER",
      "LOADING Redis is loading the dataset in memory", "BUSY Redis is busy running a script.",
      "NOSCRIPT No matching script. Please use EVAL.", "NOAUTH Authentication required.",
      "WRONGPASS invalid username-password pair or user is disabled.",
      "NOPERM this user has no permissions to run the 'x' command", "NOREPLICAS Not enough good",
      "MISCONF Redis is configured to save", "EXECABORT Transaction discarded",
      "UNBLOCKED force unblock", "ERR max number of clients reached", "MOVED 1 127.0.0.1:6379",
      "ASK 1 127.0.0.1:6379", "TRYAGAIN Multiple keys", "CLUSTERDOWN Hash slot not served",
      "ERR DB index is out of range", "NOPROTO unsupported protocol version", "UNCERTAIN x",
      "ERR Error running script: @user_script:1: READONLY You can't write, on @user_script",
      "NOMASTER x", "ERR No such master with that name", "-", "UNKILLABLE x", "NOTBUSY No scripts",
      "-IDONTKNOW", "NOGOODSLAVE No suitable replica to promote", "INPROG Failover already",
      String(repeating: "long ", count: 400),
    ])
  }

  /// Encodes the value, and corrupts or truncates the bytes with a probability of `percent`.
  package mutating func encoded(
    _ value: RESPValue, _ version: RESPVersion, harmed percent: Double
  ) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.write(value, version)
    return chance(percent) ? harmed(bytes) : bytes
  }

  package mutating func harmed(_ bytes: [UInt8]) -> [UInt8] {
    var bytes = bytes
    switch number(0...7) {
    case 0: return Array(bytes.prefix(number(0...bytes.count)))
    case 1: return bytes + bytes
    case 2: return oddFrame() + bytes
    case 3: return oddFrame()
    case 4:
      guard !bytes.isEmpty else { return oddText() }
      bytes[number(0...bytes.count - 1)] = UInt8.random(in: 0...255, using: &self)
    case 5:
      if !bytes.isEmpty { bytes.remove(at: number(0...bytes.count - 1)) }
    case 6: bytes.insert(contentsOf: oddText(), at: number(0...bytes.count))
    default: bytes += oddText()
    }
    return bytes
  }

  private mutating func oddFrame() -> [UInt8] {
    let text = pick([
      "*1000000000\r\n", "*-1\r\n", "*-2\r\n", "$-1\r\n", "$-5\r\n", "$9223372036854775807\r\n",
      "$536870912\r\n", "*9223372036854775808\r\n", ":\r\n", ":1x\r\n", "+\r\n", "-\r\n", "_\r\n",
      "%1\r\n", "~1000000\r\n", ">0\r\n", ">1\r\n+x\r\n", "|1\r\n+a\r\n+b\r\n:1\r\n", "|0\r\n",
      "#x\r\n", ",nan\r\n", "(99999999999999999999\r\n", "=3\r\ntxt\r\n", "$?\r\n;1\r\na\r\n;0\r\n",
      "*?\r\n", ".\r\n", "\r\n", "\n", "$1\r\nab\r\n", "!5\r\nERR x\r\n",
      "%9223372036854775807\r\n",
    ])
    if chance(4) {
      return Array(
        String(repeating: pick(["*1\r\n", "%1\r\n", "|1\r\n", ">1\r\n"]), count: 4_000).utf8)
    }
    return Array(text.utf8)
  }

  /// Encodes the value, occasionally corrupts it, and parses it again. Returns nil if parsing
  /// fails.
  package mutating func roundTripped(_ value: RESPValue) -> RESPValue? {
    let bytes = encoded(value, chance(50) ? .two : .three, harmed: 2)
    return bytes.withUnsafeBytes { buffer in
      (try? RESPValue.parse(buffer, from: 0, limits: ScanLimits()))??.value
    }
  }
}
