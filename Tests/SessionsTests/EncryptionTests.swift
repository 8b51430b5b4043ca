// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import RedisLab
import Testing

@testable import Sessions

/// What a dump of Redis does not show.
@Suite(.needsRedis) struct EncryptionTests {
  private static func key(_ digit: Character) throws -> EncryptionKeys.Key {
    try #require(EncryptionKeys.Key(hexadecimal: String(repeating: digit, count: 64)))
  }

  @Test(arguments: ["", "a", String(repeating: "a", count: 63), String(repeating: "g", count: 64)])
  func keyMustHave64HexDigits(text: String) {
    #expect(EncryptionKeys.Key(hexadecimal: text) == nil)
  }

  @Test func encryptionRoundTrips() throws {
    let keys = EncryptionKeys([try Self.key("1")])
    var random = SeededGenerator(seed: 3)
    for count in [0, 1, 3, 4, 300, 5000] {
      var data = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
      // What looks like encrypted data and is none.
      if count == 4 { data = EncryptionKeys.mark }
      for keys in [keys, EncryptionKeys()] {
        let stored = keys.seal(StoredData(packing: data, from: 1024), of: [1])
        #expect(try keys.open(stored).decompressed(atMost: 5000) == data)
      }
    }
  }

  @Test func encryptionIsDeterministicPerSession() throws {
    let keys = EncryptionKeys([try Self.key("1")])
    let plain = StoredData(packing: bytes("data"), from: 1024)
    #expect(keys.seal(plain, of: [1]) == keys.seal(plain, of: [1]))
    #expect(keys.seal(plain, of: [1]) != keys.seal(plain, of: [2]))
  }

  @Test func detectsCorruptionAndUnknownKeys() throws {
    let keys = EncryptionKeys([try Self.key("1")])
    let sealed = keys.seal(StoredData(packing: bytes("data"), from: 1024), of: [1])
    for place in 8..<sealed.bytes.count {
      var damaged = sealed
      damaged.bytes[place] ^= 1
      #expect(throws: StoredData.Damage.notAuthentic) { try keys.open(damaged) }
    }
    for length in 4..<sealed.bytes.count {
      var cut = sealed
      cut.bytes = Array(sealed.bytes.prefix(length))
      #expect(throws: StoredData.Damage.self) { try keys.open(cut) }
    }
    #expect(throws: StoredData.Damage.keyMissing) {
      try EncryptionKeys([Self.key("2")]).open(sealed)
    }
  }

  @Test func aKeyIsNeverPrinted() throws {
    var configuration = SessionConfiguration()
    configuration.encryptionKeys = EncryptionKeys([try Self.key("7")])
    #expect("\(configuration)".contains("encryptionKeys: 1 keys"))
  }

  @Test func oldKeysAreUnnecessaryAfterRekey() async throws {
    let (old, new) = (try Self.key("a"), try Self.key("b"))
    try await withSessions({ $0.scanKeysPerSecond = 1_000_000 }) { _, runner in
      func rekey(_ more: String...) throws -> [Int64?] {
        let answer = try runner.run([bytes("SWEEP"), bytes("REKEY")] + more.map { bytes($0) })
        return ["scanned", "rewritten", "unreadable"].map { answer[$0].integerValue }
      }
      var ids = [try runner.create("plain")]
      runner.configuration.encryptionKeys = EncryptionKeys([old])
      for number in 0..<20 { ids.append(try runner.create("\(number)")) }
      // Neither a tombstone nor another's key ends the walk.
      try runner.run([bytes("DESTROY"), ids.removeLast()])
      let odd = runner.keys.session(bytes("odd"))
      _ = try runner.redis(bytes("SET"), odd, bytes("x"), bytes("EX"), bytes("100"))

      runner.configuration.encryptionKeys = EncryptionKeys([new, old])
      #expect(try rekey()[1] == 20)
      #expect(try rekey()[1] == 0)
      runner.configuration.encryptionKeys = EncryptionKeys([new])
      #expect(try runner.run([bytes("GET"), ids[0]])["data"] == .text("plain"))
      #expect(try runner.run([bytes("GET"), ids[7]])["data"] == .text("6"))
      #expect(try runner.run([bytes("GET"), ids[7]])["version"] == .integer(1))

      runner.configuration.encryptionKeys = EncryptionKeys([old])
      #expect(try rekey() == [21, 0, 21], "the odd one, and all that the other key has written")
      #expect("\(try runner.run("SWEEP", "REKEY", "PLAIN"))".contains("omit PLAIN"), "it writes")
      runner.configuration.encryptionKeys = EncryptionKeys([new], isWriting: false)
      #expect("\(try runner.run("SWEEP", "REKEY"))".contains("REKEY PLAIN"), "not unasked")
      #expect(try rekey("PLAIN")[1] == 20)
      #expect(
        try runner.redis(bytes("HGET"), runner.sessionKey(ids[0]), bytes("data")) == .text("plain"))
    }
  }

  @Test(arguments: [false, true])
  func sessionSurvivesKeyRotation(replaying: Bool) async throws {
    let (old, new) = (try Self.key("a"), try Self.key("b"))
    let secret = "the basket of Mrs. Miller"
    try await withSessions(replaying: replaying) { _, runner in
      func holds(_ text: String, _ id: [UInt8]) throws -> Bool {
        let data = try runner.redis(bytes("HGET"), try runner.sessionKey(id), bytes("data"))
        return "\(data.text ?? "")".contains(text)
      }
      let id = try runner.create(secret)
      #expect(try holds(secret, id))

      // Other hosts learn to read first.
      runner.configuration.encryptionKeys = EncryptionKeys([old], isWriting: false)
      #expect(try runner.run([bytes("SET"), id, bytes(secret)]).value == .integer(1))
      #expect(try holds(secret, id))

      // From now on nothing is written as it is, and what was is still read.
      runner.configuration.encryptionKeys = EncryptionKeys([old])
      #expect(try runner.run([bytes("GET"), id])["data"] == .text(secret))
      #expect(try runner.run([bytes("SET"), id, bytes(secret)]).value == .integer(2))
      #expect(try !holds("Miller", id))
      #expect(try runner.run([bytes("GET"), id])["data"] == .text(secret))
      // A write that changes nothing makes no version.
      #expect(try runner.run([bytes("SET"), id, bytes(secret)]).value == .integer(2))

      // The new key writes, and the old one is read.
      runner.configuration.encryptionKeys = EncryptionKeys([new, old])
      let login = try runner.run([bytes("REGENERATE"), id])
      let successor = try login.id
      #expect(try runner.run([bytes("GET"), successor])["data"] == .text(secret))
      #expect(try runner.run([bytes("SET"), successor, bytes(secret)]).value == .integer(3))

      runner.configuration.encryptionKeys = EncryptionKeys([new])
      #expect(try runner.run([bytes("GET"), successor])["data"] == .text(secret))
      runner.configuration.encryptionKeys = EncryptionKeys()
      let refused = try runner.run([bytes("GET"), successor])
      #expect("\(refused)".contains("add the key to sessions.encryptionKeyFiles"))
      try runner.run([bytes("DESTROY"), successor])
    }
  }

  @Test func whatIsImportedIsEncryptedToo() async throws {
    let key = try Self.key("a")
    try await withSessions({ $0.encryptionKeys = EncryptionKeys([key]) }) {
      rig, runner in
      let old = bytes(rig.configuration.prefix + "PHPREDIS_SESSION:1")
      _ = try runner.redis(bytes("SET"), old, bytes("basket"), bytes("EX"), bytes("500"))
      let id = try runner.run([bytes("IMPORT"), old]).id
      let data = try runner.redis(bytes("HGET"), try runner.sessionKey(id), bytes("data"))
      guard case .bulk(let stored) = data else { throw LabError.failed("no data") }
      #expect(stored.starts(with: EncryptionKeys.mark))
      #expect(try runner.run([bytes("GET"), id])["data"] == .text("basket"))
    }
  }
}
