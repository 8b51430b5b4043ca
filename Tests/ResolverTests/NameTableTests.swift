// SPDX-License-Identifier: Apache-2.0
import NIOCore
import Testing

@testable import Resolver

/// A table that `#expect` may change.
private final class Rig {
  private(set) var table: NameTable

  init(names: Int = 4) {
    table = NameTable(namesMax: names, fallbackMilliseconds: 200)
  }

  func ask(
    _ name: String, _ request: NameTable.RequestID, _ now: Int64
  ) -> (answer: NameTable.Answer, mustLookUp: Bool) { table.ask(name, request, now) }

  func lookAhead(_ name: String, _ now: Int64) -> Bool { table.lookAhead(name, now) }

  func giveUp(
    _ name: String, _ request: NameTable.RequestID
  ) -> Result<[SocketAddress], ResolveError>? { table.giveUp(name, request) }

  func lookedUp(
    _ name: String, _ found: Result<[SocketAddress], ResolveError>, _ now: Int64
  ) -> (
    waiters: [NameTable.RequestID], answer: Result<[SocketAddress], ResolveError>,
    note: ResolverNote?
  ) { table.lookedUp(name, found, now) }

  func trouble(with name: String, _ now: Int64) -> ResolveError? { table.trouble(with: name, now) }

  var names: [String: NameTable.Name] { table.names }
}

@Suite("The table of names")
struct NameTableTests {
  private static let broken = ResolveError(name: "a", reason: "it is broken")
  private static let first = address("192.0.2.1")
  private static let second = address("192.0.2.2")

  private static func address(_ text: String) -> [SocketAddress] {
    (try? SocketAddress(ipAddress: text, port: 0)).map { [$0] } ?? []
  }

  /// A table that knows this name.
  private static func knowing(_ name: String = "a") -> Rig {
    let table = Rig()
    _ = table.ask(name, 1, 0)
    _ = table.lookedUp(name, .success(first), 0)
    return table
  }

  @Test("Concurrent requests for a name share one lookup")
  func shared() {
    let table = Rig()
    #expect(table.ask("a", 1, 0) == (.wait(timeoutMilliseconds: nil), true))
    #expect(table.ask("a", 2, 5) == (.wait(timeoutMilliseconds: nil), false))
    #expect(!table.lookAhead("a", 6))
    #expect(table.ask("b", 3, 7) == (.wait(timeoutMilliseconds: nil), true))
    let end = table.lookedUp("a", .success(Self.first), 10)
    #expect(end.waiters == [1, 2] && end.answer == .success(Self.first) && end.note == nil)
    #expect(table.giveUp("a", 1) == nil)
    // The next one asks anew.
    #expect(table.ask("a", 4, 11) == (.wait(timeoutMilliseconds: 200), true))
  }

  @Test("Without a cached address, every waiter gets the lookup's error")
  func unknown() {
    let table = Rig()
    _ = table.ask("a", 1, 0)
    _ = table.ask("a", 2, 0)
    #expect(
      table.giveUp("a", 1)
        == .failure(ResolveError(name: "a", reason: "the lookup timed out")))
    let end = table.lookedUp("a", .failure(Self.broken), 10)
    #expect(end.waiters == [2] && end.answer == .failure(Self.broken))
    #expect(end.note == .failing(Self.broken, lastAddresses: []))
    #expect(table.trouble(with: "a", 10) == Self.broken)
    // While the next lookup hangs, the last reason is the best there is.
    _ = table.ask("a", 3, 20)
    #expect(table.giveUp("a", 3) == .failure(Self.broken))
  }

  @Test("The last good addresses are used if a lookup fails or times out")
  func lastGood() {
    let table = Self.knowing()
    #expect(table.ask("a", 2, 1000) == (.wait(timeoutMilliseconds: 200), true))
    let end = table.lookedUp("a", .failure(Self.broken), 1001)
    #expect(end.waiters == [2] && end.answer == .success(Self.first))
    #expect(end.note == .failing(Self.broken, lastAddresses: Self.first))

    #expect(table.ask("a", 3, 2000) == (.wait(timeoutMilliseconds: 200), true))
    #expect(table.ask("a", 4, 2150) == (.wait(timeoutMilliseconds: 50), false))
    #expect(table.giveUp("a", 3) == .success(Self.first))
    // Nobody waits for one that has hung for long.
    #expect(table.ask("a", 5, 2200) == (.known(Self.first), false))
    // What comes at last replaces them.
    let late = table.lookedUp("a", .success(Self.second), 9000)
    #expect(late.waiters == [4] && late.answer == .success(Self.second))
    #expect(late.note == .resolved(name: "a"))
    #expect(table.trouble(with: "a", 9000) == nil)
    _ = table.ask("a", 6, 9001)
    #expect(table.giveUp("a", 6) == .success(Self.second))
    #expect(table.trouble(with: "a", 9300)?.reason == "the lookup timed out")
  }

  @Test("A flapping name is logged once a minute, and an unused name is never logged")
  func notes() {
    let table = Self.knowing()
    var notes: [Int] = []
    for second in 0..<150 {
      _ = table.ask("a", UInt64(second) + 10, Int64(second) * 1000)
      let found: Result<[SocketAddress], ResolveError> =
        second % 2 == 0 ? .failure(Self.broken) : .success(Self.first)
      if table.lookedUp("a", found, Int64(second) * 1000).note != nil { notes.append(second) }
    }
    #expect(notes == [0, 1, 60, 61, 120, 121])

    #expect(table.lookAhead("listed", 0))
    let error = ResolveError(name: "listed", reason: "no such name")
    #expect(table.lookedUp("listed", .failure(error), 0).note == nil)
  }

  @Test("A full table evicts unresolved names first and names in use last")
  func bounded() {
    let table = Rig()
    for (name, request) in [("used", 1), ("old", 2)] {
      _ = table.ask(name, UInt64(request), name == "old" ? 0 : 50)
      _ = table.lookedUp(name, .success(Self.first), 50)
    }
    #expect(table.lookAhead("ahead", 60))
    _ = table.lookedUp("ahead", .success(Self.first), 60)
    #expect(table.lookAhead("nothing", 70))
    _ = table.lookedUp("nothing", .failure(Self.broken), 70)

    for (name, gone) in [("new1", "nothing"), ("new2", "ahead"), ("new3", "old"), ("new4", "used")]
    {
      #expect(table.names[gone] != nil)
      #expect(table.ask(name, 9, 80).mustLookUp)
      #expect(table.names.count == 4 && table.names[gone] == nil, "\(gone)")
      _ = table.lookedUp(name, .success(Self.second), 80)
    }
  }

  @Test("A new name is refused if the table is full of pending lookups")
  func refused() {
    let table = Rig(names: 1)
    _ = table.ask("a", 1, 0)
    let error = ResolveError(name: "b", reason: "too many lookups are in progress")
    #expect(table.ask("b", 2, 0) == (.refused(error), false))
    #expect(!table.lookAhead("b", 0))
    _ = table.lookedUp("a", .success(Self.first), 1)
    #expect(table.ask("b", 3, 2) == (.wait(timeoutMilliseconds: nil), true))
    // The answer to a name that was forgotten meanwhile is nobody's.
    #expect(table.lookedUp("a", .success(Self.first), 3).waiters == [])
    #expect(table.names.count == 1)
  }
}
