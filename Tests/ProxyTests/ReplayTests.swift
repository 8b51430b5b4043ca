// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

private let alice = ClientID(slot: 0, serial: 1)
private let bob = ClientID(slot: 1, serial: 1)

@Suite struct ReplayTests {
  private func command(
    _ replay: ReplayClass, _ client: ClientID = alice, write: Bool, sent: Bool = true,
    keys: KeyHashes = [1], sources: KeyHashes = []
  ) -> Unanswered {
    Unanswered(
      client: client, replay: replay, isWrite: write, wasSent: sent, keys: keys,
      sources: replay == .read ? keys : sources, effect: replay == .absolute ? .replace : .other)
  }

  @Test(arguments: ReplayClass.allCases, [true, false])
  func singleCommandVerdictFollowsRetryClass(_ replay: ReplayClass, _ wasSent: Bool) {
    for policy in [ProxyConfiguration.ReplayPolicy.standard, .strict] {
      let verdict = Replay.verdicts(
        [command(replay, write: replay != .read, sent: wasSent)], policy: policy)
      let expected: Verdict
      switch replay {
      case .read, .absolute, .guarded: expected = .resend
      case .settling: expected = wasSent && policy == .strict ? .uncertain : .resend
      case .once: expected = wasSent ? .uncertain : .resend
      }
      #expect(verdict == [expected])
    }
  }

  @Test(
    arguments: [
      // The write behind the read: its keys, whether it was sent, its client; the read's verdict.
      ([1], true, alice, Verdict.uncertain), ([2], true, alice, .resend),
      ([1], false, alice, .resend), ([1], true, bob, .resend), (.any, true, alice, .uncertain),
      ([2, 1], true, alice, .uncertain), ([], true, alice, .resend),
    ] as [(KeyHashes, Bool, ClientID, Verdict)])
  func readBeforeAWrite(
    _ keys: KeyHashes, _ wasSent: Bool, _ client: ClientID, _ expected: Verdict
  ) {
    for kind in [ReplayClass.absolute, .settling, .once, .guarded] {
      let verdicts = Replay.verdicts(
        [
          command(.read, write: false),
          command(kind, client, write: true, sent: wasSent, keys: keys),
        ],
        policy: .standard)
      #expect(verdicts[0] == expected, "\(kind)")
    }
  }

  @Test func readOfUnknownKeysAndOrder() {
    let read = command(.read, write: false, keys: .any)
    let write = command(.absolute, write: true, keys: [7])
    #expect(Replay.verdicts([read, write], policy: .standard) == [.uncertain, .resend])
    #expect(Replay.verdicts([write, read], policy: .standard) == [.resend, .resend])
    let reads = [read, read, write, read]
    #expect(
      Replay.verdicts(reads, policy: .standard) == [.uncertain, .uncertain, .resend, .resend])
    #expect(Replay.verdicts([], policy: .strict).isEmpty)
  }

  /// What would take effect behind a write that is not sent again is not sent again either.
  @Test(
    arguments: [
      // The keys of the write behind, its class, and the verdicts of the two.
      ([1], ReplayClass.once, [Verdict.uncertain, .uncertain]),
      ([2, 1], .once, [.uncertain, .uncertain]), (.any, .once, [.uncertain, .uncertain]),
      ([2], .once, [.resend, .uncertain]), ([1], .settling, [.resend, .resend]),
      ([1], .absolute, [.resend, .resend]), ([1], .guarded, [.resend, .resend]),
    ] as [(KeyHashes, ReplayClass, [Verdict])])
  func writeBeforeAWrite(_ keys: KeyHashes, _ behind: ReplayClass, _ expected: [Verdict]) {
    for kind in [ReplayClass.absolute, .settling] {
      let first = command(kind, write: true)
      let second = command(behind, write: true, keys: keys)
      var expected = expected
      // Only a write that replaces its key may precede an arbitrary retried write.
      if kind == .settling, [.settling, .absolute].contains(behind) { expected[0] = .uncertain }
      #expect(Replay.verdicts([first, second], policy: .standard) == expected, "\(kind)")
      let unsent = command(behind, write: true, sent: false, keys: keys)
      #expect(Replay.verdicts([first, unsent], policy: .standard) == [.resend, .resend])
      let other = command(behind, bob, write: true, keys: keys)
      #expect(Replay.verdicts([first, other], policy: .standard)[0] == .resend)
    }
  }

  /// SUNIONSTORE d a, DEL a: the second run would find no `a`.
  @Test func writeIsUncertainIfItsSourceKeyIsWrittenLater() {
    let store = command(.settling, write: true, keys: [1, 2], sources: [2])
    let change = command(.settling, write: true, keys: [2])
    var expire = command(.settling, write: true, keys: [1])
    expire.effect = .expiry
    #expect(Replay.verdicts([store, change], policy: .standard) == [.uncertain, .resend])
    #expect(Replay.verdicts([store, expire], policy: .standard) == [.resend, .resend])
    #expect(Replay.verdicts([change, store], policy: .standard) == [.uncertain, .resend])
    let sort = command(.settling, write: true, keys: .any, sources: .any)
    #expect(Replay.verdicts([sort, expire], policy: .standard) == [.uncertain, .resend])
  }

  /// A second `EXPIRE` would find the key that a write behind it has made.
  @Test(
    arguments: [
      ("SADD k a", Verdict.uncertain), ("HSET k f v", .uncertain), ("ZADD k 1 a", .uncertain),
      ("PFADD k a", .uncertain), ("EXPIRE k 5; HSET k f v", .uncertain),
      ("HSET k f v; EXPIRE j 5", .uncertain), ("HSET k f v; SCRIPT LOAD x", .uncertain),
      ("SADD j a", .resend), ("SET k v", .resend), ("DEL k", .resend), ("SREM k a", .uncertain),
      ("HSET k f v; EXPIRE k 5", .uncertain), ("SADD k a; SETEX k 5 v", .uncertain),
    ] as [(String, Verdict)])
  func anExpiryBeforeOtherWrites(_ lines: String, _ expected: Verdict) {
    let reader = CommandReader()
    let commands = (["EXPIRE k 9"] + lines.split(separator: "; ").map(String.init)).map {
      reader.facts(Rig.bytes([$0]), of: alice, wasSent: true, hasRewrites: false, call: nil)
    }
    #expect(Replay.verdicts(commands, policy: .standard).first == expected)
  }

  @Test func uncertaintyPropagatesThroughOverlappingWrites() {
    // SET a, DEL a b, INCR b: had all been executed, SET and DEL again would leave what no outcome
    // explains.
    let commands = [
      command(.absolute, write: true, keys: [1]), command(.settling, write: true, keys: [1, 2]),
      command(.once, write: true, keys: [2]),
    ]
    #expect(
      Replay.verdicts(commands, policy: .standard) == [.uncertain, .uncertain, .uncertain])
    // The same holds for a write that only the strict policy does not retry.
    let strict = [
      command(.absolute, write: true, keys: [1]), command(.settling, write: true, keys: [1]),
    ]
    #expect(Replay.verdicts(strict, policy: .strict) == [.uncertain, .uncertain])
  }

  @Test func laterWritesInOtherQueuesPreventRetry() {
    var behind: [ClientID: WritesBehind] = [:]
    let once = command(.once, write: true, keys: [1])
    #expect(
      Replay.verdicts([once], policy: .standard, behind: &behind) == [.uncertain(.mayHaveRun)])
    let set = command(.absolute, write: true, keys: [1])
    #expect(Replay.verdicts([set], policy: .standard, behind: &behind) == [.uncertain(.superseded)])
  }
}
