// SPDX-License-Identifier: Apache-2.0
import TestSupport
import RESP
import Testing

@testable import Proxy

private let alice = ClientID(slot: 0, serial: 1)
private let bob = ClientID(slot: 1, serial: 1)

extension InFlightQueue {
  fileprivate mutating func add(
    _ text: String, _ client: ClientID, _ position: UInt64, _ kind: EntryKind = .client
  ) {
    Array(text.utf8).withUnsafeBytes {
      append($0, client: client, position: position, kind: kind)
    }
  }

  fileprivate mutating func sent() -> String {
    var text = ""
    takeUnsent {
      text = String(decoding: $0, as: UTF8.self)
      return $0.count
    }
    return text
  }
}

@Suite struct InFlightQueueTests {
  @Test func adjacentCommandsOfOneClientShareAnEntry() {
    var queue = InFlightQueue()
    queue.add("aa", alice, 0)
    queue.add("b", alice, 1)
    queue.add("c", bob, 0)
    queue.add("d", alice, 2)
    queue.add("e", alice, 4)
    queue.add("f", alice, 5, .unwatch)
    queue.add("g", alice, 6, .unwatch)
    #expect(queue.entries.map(\.count) == [2, 1, 1, 1, 1, 1])
    #expect(queue.replyCount == 7)
    #expect(queue.sent() == "aabcdefg")
    #expect(queue.unsentBytes == 0)
    let replies = (0..<7).compactMap { _ in queue.takeReply() }
    #expect(replies.map(\.position) == [0, 1, 0, 2, 4, 5, 6])
    #expect(replies.map { $0.client == bob } == [false, false, true, false, false, false, false])
    #expect(replies.map(\.releasedBytes) == [0, 3, 1, 1, 1, 1, 1])
    #expect(queue.takeReply() == nil)
    #expect(queue.isEmpty && queue.retainedBytes == 0 && queue.replyCount == 0)
  }

  @Test func entryIsNotGrownOnceItIsFull() {
    var queue = InFlightQueue()
    for position in 0..<1_300 { queue.add("x", alice, UInt64(position)) }
    #expect(queue.entries.map(\.count) == [512, 512, 276])
    _ = queue.sent()
    for position in 0..<1_300 { #expect(queue.takeReply()?.position == UInt64(position)) }
  }

  @Test func bytesStayUntilTheirReplyHasCome() {
    var queue = InFlightQueue()
    queue.add("one", alice, 0)
    #expect(queue.sent() == "one")
    queue.add("two", bob, 0)
    #expect(queue.unsentBytes == 3)
    #expect(queue.retainedBytes == 6)
    _ = queue.takeReply()
    #expect(queue.retainedBytes == 3)
    #expect(queue.firstEntryBytes { String(decoding: $0, as: UTF8.self) } == "two")
    #expect(queue.sent() == "two")
  }

  /// A Redis that answers what it was not asked yet.
  @Test func replyIsNeverMatchedToUnsentCommand() {
    var queue = InFlightQueue()
    let long = String(repeating: "x", count: 100_000)
    queue.add(long, alice, 0)
    #expect(queue.takeReply() == nil)
    _ = queue.sent()
    queue.add(long, bob, 0)
    #expect(queue.takeReply()?.client == alice)
    #expect(queue.takeReply() == nil, "one reply more than commands")
    #expect(queue.sent() == long)
    // Both share an entry, and half of it was sent.
    queue.add("a", alice, 1)
    _ = queue.sent()
    queue.add("b", alice, 2)
    #expect(queue.takeReply()?.client == bob)
    #expect(queue.takeReply()?.position == 1)
    #expect(queue.takeReply() == nil)
    #expect(queue.sent() == "b")
    #expect(queue.takeReply()?.position == 2 && queue.isEmpty)
  }

  @Test func bufferStaysBoundedUnderContinuousTraffic() {
    var queue = InFlightQueue()
    let command = String(repeating: "x", count: 1_000)
    queue.add(command, alice, 0)
    for position in 1..<2_000 as Range<UInt64> {
      // Two clients by turns, so that no entry grows.
      queue.add(command + "\(position % 10)", position % 2 == 0 ? alice : bob, position)
      #expect(queue.sent().utf8.count <= 2_001)
      let due = queue.takeReply()
      #expect(due?.position == position - 1)
      #expect(queue.bytes.count <= 200_000, "the buffer does not grow with time")
    }
    #expect(queue.firstEntryBytes { $0.last } == UInt8(ascii: "9"))
    #expect(queue.replyCount == 1)
  }

  @Test(arguments: TestRun.seeds(0..<20, exploring: 200))
  func largeCommandsKeepTheirPlace(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var queue = InFlightQueue()
    var (added, sent, answered): ([[UInt8]], [UInt8], Int) = ([], [], 0)
    func send(atMost most: Int) {
      queue.takeUnsent {
        sent += $0.prefix(most)
        return min(most, $0.count)
      }
    }
    for position in 0..<200 as Range<UInt64> {
      let command = [UInt8](repeating: UInt8(position), count: .random(in: 1...9, using: &random))
      added.append(command)
      if Int.random(in: 0..<4, using: &random) == 0 {
        let entry = InFlightEntry(
          client: alice, position: position, byteCount: command.count, count: 1, answered: 0,
          kind: .client, isSilent: false)
        queue.append(large: ([255] + command + [255])[1...command.count], as: entry)
      } else {
        command.withUnsafeBytes {
          queue.append($0, client: alice, position: position, kind: .client)
        }
      }
      send(atMost: .random(in: 0...12, using: &random))
      while Bool.random(using: &random), let first = queue.entries.first {
        let commands = added[Int(first.position)...].prefix(Int(first.count))
        #expect(queue.firstEntryBytes { Array($0) } == Array(commands.joined()))
        guard let due = queue.takeReply() else { break }
        #expect(due.position == answered)
        answered += 1
      }
    }
    send(atMost: .max)
    #expect(sent == Array(added.joined()))
    while queue.takeReply() != nil { answered += 1 }
    #expect(answered == added.count && queue.retainedBytes == 0 && !queue.hasLargeCommand)
  }

  @Test func removeAllForgetsEverything() {
    var queue = InFlightQueue()
    queue.add("one", alice, 0)
    _ = queue.sent()
    queue.removeAll()
    #expect(queue.isEmpty && queue.replyCount == 0 && queue.unsentBytes == 0)
    #expect(queue.takeReply() == nil)
  }
}

@Suite struct ReplyOrderTests {
  private func answer(_ order: inout ReplyOrder, _ position: UInt64, _ output: inout [UInt8]) {
    Array("\(position)".utf8).withUnsafeBytes { order.answer(position, with: $0, into: &output) }
  }

  @Test func everyOrderOfAnswersGivesTheSameOutput() {
    var permutation = [0, 1, 2, 3, 4] as [UInt64]
    var seen = Set<[UInt64]>()
    // Heap's algorithm by repeated shuffling would need luck; all 120 by counting.
    for number in 0..<3_125 {
      permutation = (0..<5).map { UInt64(number / [1, 5, 25, 125, 625][$0] % 5) }
      guard Set(permutation).count == 5 else { continue }
      seen.insert(permutation)
      var order = ReplyOrder()
      var output: [UInt8] = []
      for _ in 0..<5 { _ = order.issue() }
      for position in permutation {
        #expect(!order.isSettled)
        answer(&order, position, &output)
      }
      #expect(output.elementsEqual("01234".utf8), "\(permutation)")
      #expect(order.isSettled && order.bufferedBytes == 0 && order.outstanding == 0)
    }
    #expect(seen.count == 120)
  }

  @Test func countsHeldBytesAndOutstandingReplies() {
    var order = ReplyOrder()
    var output: [UInt8] = []
    for _ in 0..<3 { _ = order.issue() }
    answer(&order, 2, &output)
    answer(&order, 1, &output)
    #expect(order.bufferedBytes == 2 && order.outstanding == 3 && output.isEmpty)
    answer(&order, 0, &output)
    #expect(order.bufferedBytes == 0 && output.count == 3)
    #expect(order.issue() == 3)
    order.withdrawLast()
    #expect(order.isSettled)
    #expect(order.issue() == 3)
  }
}

@Suite struct SmallTables {
  private final class Thing {}

  @Test func reusedIndexGetsNewID() {
    var table = SlotTable<Thing>()
    var first: SlotID<Thing>?
    let one = table.insert {
      first = $0
      return Thing()
    }
    guard let first else { return #expect(Bool(false), "no id") }
    #expect(table[first] === one && table.count == 1)
    table.remove(first)
    table.remove(first)
    #expect(table[first] == nil && table.count == 0)
    var second: SlotID<Thing>?
    _ = table.insert {
      second = $0
      return Thing()
    }
    #expect(second?.slot == first.slot && second != first)
    #expect(table[first] == nil)
    table.remove(first)
    #expect(table.count == 1, "an old name removes nothing")
    #expect(table[SlotID(slot: 99, serial: 1)] == nil)
    #expect(table.all.count == 1)
  }

  @Test func scriptsMakeRoomForNewOnes() throws {
    func digest(_ pair: String) throws -> ScriptDigest {
      try #require(ScriptDigest(String(repeating: pair, count: 20)))
    }
    let (a, b, c, d, e) = try (digest("aa"), digest("bb"), digest("cc"), digest("dd"), digest("ee"))
    var memory = ScriptMemory()
    memory.countMax = 2
    memory.bytesMax = 10
    memory.remember(try digest("AA"), command: [1, 2])
    memory.remember(a, command: [9])
    #expect(memory[try digest("aA")] == [1, 2])
    memory.remember(b, command: [3])
    memory.remember(c, command: [4])
    #expect(memory[a] == nil && memory[b] == [3] && memory[c] == [4])
    memory.remember(d, command: [UInt8](repeating: 0, count: 10))
    #expect(memory[b] == nil && memory[c] == nil && memory[d] != nil)
    memory.remember(e, command: [UInt8](repeating: 0, count: 11))
    #expect(memory[e] == nil && memory[d] != nil, "too large for any room")
  }

  @Test(arguments: [
    ("+OK", ServerReply.passThrough), ("$8\r\nREADONLY", .passThrough), ("", .passThrough),
    ("-READONLY You can't write against a read only replica.", .notMaster),
    ("-READONLYISH x", .passThrough), ("-READONLY You can't write", .passThrough),
    (
      "-MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.",
      .notMaster
    ),
    ("-UNBLOCKED force unblock from blocking operation, instance state changed", .demoted),
    ("-UNBLOCKED client unblocked via CLIENT UNBLOCK", .unblocked),
    ("-LOADING Redis is loading the dataset in memory", .tryLater),
    ("-BUSY Redis is busy running a script. You can only", .tryLater),
    ("-BUSYGROUP exists", .passThrough), ("-BUSYKEY Target", .passThrough),
    ("-NOREPLICAS Not enough good replicas to write.", .tryLater),
    ("-MISCONF Redis is configured to save", .tryLater),
    ("-ERR max number of clients reached", .tryLater), ("-NOSCRIPT No matching script.", .noScript),
    ("-ERR Error running script (x): WRONGTYPE", .passThrough), ("-ERR x", .passThrough),
    ("-OOM command", .passThrough), ("-NOPERM x", .passThrough), ("-EXECABORT x", .passThrough),
    ("!51\r\nREADONLY You can't write against a read only replica", .notMaster),
    ("!24\r\nLOADING Redis is loading", .tryLater), ("-LOADING Redis", .passThrough),
    ("-BUSY session is locked", .passThrough), ("-NOSCRIPT nope", .passThrough),
    ("-READONLY mode is on", .passThrough), ("-LOADING page", .passThrough),
    ("-MISCONF Redis is configured. script: 2a, on @user_script:1.", .tryLater),
    ("-", .passThrough), ("!", .passThrough),
  ])
  func serverReplies(_ frame: String, _ expected: ServerReply) {
    Array("\(frame)\r\n".utf8).withUnsafeBytes {
      #expect(ServerReply.read($0, isScript: false) == expected)
    }
  }

  /// For a script, the result is a claim that a probe must confirm.
  @Test(arguments: [
    ("-READONLY You can't write against a read only replica.", ServerReply.notMaster),
    (
      "-READONLY You can't write against a read only replica. script: on @user_script:1.",
      .notMaster
    ),
    ("-@user_script: 1: -READONLY You can't write against a read only replica.", .notMaster),
    (
      "-READONLY You can't write against a read only replica. script: 2a, on @user_script:1.",
      .notMaster
    ),
    ("-READONLY Can not run script with write flag on readonly replica", .notMaster),
    (
      "-ERR Error running script (call to f_2a): @user_script:1: -READONLY You can't write against a read only replica.",
      .notMaster
    ),
    (
      "-ERR Error running script (call to f_2a): @user_script:1: -MISCONF Redis is configured",
      .tryLater
    ),
    ("-ERR Error running script (call to f_2a): @user_script:1: -WRONGTYPE", .passThrough),
    ("-LOADING Redis is loading the dataset in memory", .tryLater),
    ("-NOSCRIPT No matching script. Please use EVAL.", .noScript),
  ])
  func serverRepliesToScripts(_ frame: String, _ expected: ServerReply) {
    Array("\(frame)\r\n".utf8).withUnsafeBytes {
      #expect(ServerReply.read($0, isScript: true) == expected)
    }
  }
}
