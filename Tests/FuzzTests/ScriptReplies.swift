// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import RESP

@testable import Sessions

extension FuzzSessions {
  /// By how it is stored: where a regenerated one leads. The last one leads to the first.
  static let successors: [[UInt8]: [UInt8]] = {
    var successors: [[UInt8]: [UInt8]] = [:]
    let known = ids.compactMap { SessionID(Array($0.utf8)) }
    for (index, id) in known.enumerated() {
      let next = known[(index + 1) % known.count]
      for storage in SessionConfiguration.IDStorage.allCases {
        let nonce = [UInt8](repeating: 7, count: 12)
        successors[id.stored(as: storage)] = Seal.seal(next, under: id, nonce: nonce)
      }
    }
    return successors
  }()
}

/// What the daemon's own scripts answer, in form right and in content plausible, or with odd values
/// in it.
enum ScriptReplies {
  /// By the digest that `EVALSHA` names.
  static let scripts = Dictionary(
    uniqueKeysWithValues: [
      SessionScript.create, SessionScript.createAnonymous, SessionScript.discard, SessionScript.get,
      SessionScript.set, SessionScript.change, SessionScript.destroy, SessionScript.bind,
      SessionScript.peek, SessionScript.end, SessionScript.keep, SessionScript.duration,
      RegenerationScript.read, RegenerationScript.copy, RegenerationScript.commit,
      UserScript.epoch, UserScript.addToIndex, UserScript.claim, UserScript.drop, UserScript.page,
      UserScript.find, RevocationScript.purge, RevocationScript.attached, RevocationScript.count,
      IndexScript.reserve, IndexScript.rename,
      UserScript.logoutAll, UserScript.logoutEverybody, UserScript.logoutAgain, UserScript.attach,
      UserScript.describe, KeyScript.lifetime, KeyScript.erase, KeyScript.fetch, KeyScript.fixTTL,
      StatisticsScript.login, StatisticsScript.active, StatisticsScript.activate,
      LayoutScript.detect, LayoutScript.store, LayoutScript.move,
      LockScript.change, LockScript.extend,
      LockScript.release, IndexScan.script,
      SessionScript.current, RegenerationScript.claim, RegenerationScript.release,
      UserScript.markAgain, KeyScript.stringLifetime, RevocationScript.announce,
      SessionScript.write, SessionScript.writeAndUnlock, SessionScript.setAndUnlock,
      SessionScript.rekey, TurnScript.change, KeyScript.mark,
    ].map { ($0.digest, $0) })

  /// Each form: a word, then `i` an integer, `s` a text, `n` nothing, `I` several integers, `E`
  /// entries of an index, `J` a JSON object, `M` the sealed successor.
  private static let forms: [String: [String]] = [
    "create": ["OK i i i", "OK i i i", "OK", "TAKEN"],
    "change": ["OK i i s i I", "NONE", "MISMATCH", "M", "WAIT", "EPOCH s"],
    "get": [
      "OK i i s i i s I", "OK i i s n i s i i i i s s i", "NONE evicted", "NONE s", "MISMATCH", "M",
      "EPOCH s", "EPOCH n",
    ],
    "set": [
      "OK i", "OK i s i i I", "NONE", "M", "CONFLICT i", "LOCKLOST", "WAIT",
      "EPOCH s", "MORE",
    ],
    "read": [
      "OK i s E i i i i s i", "OK i s E i i i i n i", "NONE", "M", "CONFLICT i", "LOCKLOST",
      "EPOCH s",
    ],
    "current": ["OK i s n", "OK i J n", "OK i s i", "NONE", "M", "EPOCH s"],
    "claimid": ["OK s", "OK s", "CONFLICT s", "TAKEN"],
    "releaseid": ["OK", "TAKEN"],
    "scanindex": ["OK E 0", "OK n 0", "OK E s"],
    "commit": ["OK", "OK", "CONFLICT"],
    "destroy": ["OK", "NONE", "M", "EPOCH s"],
    "bind": ["OK", "NONE", "M"],
    "claim": ["OK", "NONE"],
    "keep": ["OK s", "NONE", "M", "WAIT"],
    "peek": ["OK i i", "OK i i i s s", "NONE n", "NONE regenerated", "EPOCH s"],
    "end": ["OK lived", "OK spared", "OK s"],
    "duration": ["OK i s s", "OK i n n", "NONE"],
    "epoch": ["OK s"],
    "enrol": ["OK i n", "OK i n", "OK i E", "LIMIT i E"],
    "page": ["OK E s", "OK E n"],
    "find": ["OK E 0", "OK n 0", "OK n s"],
    "logoutall": ["OK s s E i", "OK s s E i", "CONFLICT"],
    "logouteverybody": ["OK s"],
    "attach": ["OK i E"],
    "attached": ["OK E", "OK E s", "OK n", "OK n"],
    "count": ["OK i"],
    "erase": ["OK i"],
    "fetch": ["OK s i", "NONE"],
    "login": ["OK i i", "MORE"],
    "active": ["OK i"],
    "move": ["OK i"],
    "layout": ["OK braces", "OK former", "OK s"],
    "lock": ["OK i s i i", "OK i s i i", "OK i", "NONE i i", "MORE lock:session:a i", "MORE s n"],
    "write": ["CONFLICT"],
    "rekey": ["OK i"],
    "turn": ["OK i s i i i"],
    "extend": ["OK i", "MORE lock:session:a n"],
  ]

  /// `odd`: how many values in a hundred are odd ones.
  static func reply(
    to command: [String], odd: Double, _ random: inout SimulationRandom
  ) -> RESPValue? {
    guard command.count > 3, let script = scripts[command[1].lowercased()] else { return nil }
    let isWritten = script.name == "write" && random.chance(70)
    if isWritten || ["visit", "activate", "lifetime", "stringlifetime"].contains(script.name) {
      return .integer(random.chance(odd) ? random.integer(odd: odd) : 1)
    }
    let forms = forms[script.name] ?? ["OK"]
    if command.count > 7, script.name == "lock", !random.chance(odd) {
      return lock(command, &random)
    }
    let form = random.pick(forms)
    if form == "M" { return moved(command, odd, &random) }
    return .array(form.split(separator: " ").flatMap { values(of: $0, odd, &random) })
  }

  /// A token that fits, or who holds it.
  private static func lock(_ command: [String], _ random: inout SimulationRandom) -> RESPValue {
    let secret = command[7]
    if secret.isEmpty { return .array([.text("OK"), .integer(1)]) }
    if random.chance(30) { return .array([.text("NONE"), .integer(0), .integer(500)]) }
    return .array([
      .text("OK"), .integer(0), .text("\(secret):5"), .integer(5), .integer(10_000),
    ])
  }

  private static func moved(
    _ command: [String], _ odd: Double, _ random: inout SimulationRandom
  ) -> RESPValue {
    let stored = SessionKeys.hashTag(of: Array(command[3].utf8))
    let sealed = FuzzSessions.successors[stored]
    guard let sealed, !random.chance(odd) else {
      return .array([.text("MOVED"), .bulk(random.oddText())])
    }
    return .array([.text("MOVED"), .bulk(sealed)])
  }

  private static func values(
    of kind: Substring, _ odd: Double, _ random: inout SimulationRandom
  ) -> [RESPValue] {
    if random.chance(odd / 4) { return [random.oddValue()] }
    if random.chance(odd / 10) { return [] }
    switch kind {
    case "i": return [.integer(random.integer(odd: odd))]
    case "s": return [.bulk(random.chance(odd) ? random.oddText() : Array("text".utf8))]
    case "J": return [.text(#"{"a":[1],"b":"text"}"#)]
    case "n": return [.null]
    case "I":
      return [.array((0..<random.number(0...3)).map { _ in .integer(random.integer(odd: odd)) })]
    case "E":
      let entries = (0..<random.number(0...4)).flatMap { _ -> [RESPValue] in
        let member = random.pick(["s:0123456789abcdef", "s:fedcba9876543210", "k0:key", "user"])
        return [.bulk(random.chance(odd) ? random.oddText() : Array(member.utf8)), .text("5")]
      }
      return [.array(entries)]
    default: return [.text(String(kind))]
    }
  }
}
