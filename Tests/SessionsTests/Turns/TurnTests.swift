// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import TestSupport
import Testing

@testable import Sessions

/// Two hosts' turn tables and the real script, in simulated time.
private struct TurnRig {
  struct Request {
    var route = "POST /cart"
    var arrival: Int64 = 0
    var duration: Int64 = 50
    var saves = true
    /// When its client disconnects, while it still waits.
    var departure: Int64?
  }

  let runner: Runner
  var random: SeededGenerator
  /// When the master serves reads but no writes, as in a switchover or just after a promotion.
  var outage: Range<Int64> = -2..<(-1)
  /// If set, the outage is a crash. The next master has the turn as it was at the first time, and
  /// gets the calls that were made from the second time on.
  var crash: (replicated: Int64, unanswered: Int64)?
  private var hosts: [TurnTable]
  private static let epoch: Int64 = 1_799_222_400_000

  init(_ runner: Runner, seed: UInt64 = 1, hostCount: Int = 2) {
    (self.runner, random) = (runner, SeededGenerator(seed: seed))
    hosts = Array(repeating: TurnTable(), count: hostCount)
    for host in hosts.indices { hosts[host].availabilityChanged({ _ in true }, -60_000) }
  }

  /// A save waits for the end of the outage.
  func end(of request: Request, from start: Int64) -> Int64 {
    let end = start + request.duration
    return start >= 0 && request.saves && outage.contains(end) ? outage.upperBound : end
  }

  /// Returns when each request began to run. The requests alternate between the hosts.
  mutating func starts(of requests: [Request]) throws -> [Int64] {
    let id = SessionID(Hexadecimal.random(bytes: 16, &random))
    let target = SessionTarget(try #require(id), .plain, in: .unnamed)
    let tokens = requests.map {
      TurnToken(AppRoute(bytes($0.route), in: .unnamed), target.id, &random)
    }
    var starts = [Int64?](repeating: nil, count: requests.count)
    var version: Int64 = 1
    var refused: Set<Int> = []
    let key = runner.keys.turn(target.stored)
    var replica: [UInt8]?
    for now in 0..<Int64(12_000) {
      let isAvailable = !outage.contains(now)
      for host in hosts.indices where isAvailable == outage.contains(now - 1) {
        hosts[host].availabilityChanged({ _ in isAvailable }, now)
      }
      if now == crash?.replicated { replica = try runner.redis(bytes("GET"), key).bulk }
      if now == outage.lowerBound, let replica {
        _ = try runner.redis(bytes("SET"), key, replica, bytes("KEEPTTL"))
      }
      for (number, request) in requests.enumerated() {
        if request.departure == now {
          hosts[number % hosts.count].connectionGone(UInt64(number), now)
          starts[number] = -request.duration - 1
        }
        let kind: TurnRequest.Kind
        if request.arrival == now {
          kind = .take(waitMilliseconds: 60_000)
        } else if refused.remove(number) != nil {
          kind = .retake(waitMilliseconds: 60_000)
        } else if starts[number].map({ end(of: request, from: $0) }) == now {
          version += 1
          kind = .end(savedVersion: request.saves ? version : nil)
        } else {
          continue
        }
        hosts[number % hosts.count].execute(
          TurnRequest(kind, tokens[number], session: target.stored, runner.keys),
          of: LockClient(connection: UInt64(number), position: 0, process: nil), now)
      }
      for host in hosts.indices {
        hosts[host].expire(now)
        for (number, reply) in try settle(host, now) {
          #expect(starts[number] == nil, "a request continues once")
          if reply.errorWord == .noMaster { refused.insert(number) } else { starts[number] = now }
        }
      }
    }
    #expect(hosts.allSatisfy { $0.isEmpty && $0.nextDeadlineMilliseconds == nil })
    return try starts.map { try #require($0) }
  }

  /// Returns the requests that were answered.
  private mutating func settle(_ host: Int, _ now: Int64) throws -> [(Int, SessionReply)] {
    var answered: [(Int, SessionReply)] = []
    let isDown = crash.map { ($0.unanswered..<outage.upperBound).contains(now) } ?? false
    while let next = hosts[host].actions.firstIndex(where: { action in
      if case .call = action { !isDown } else { true }
    }) {
      switch hosts[host].actions.remove(at: next) {
      case .answer(let number, _, let reply): answered.append((Int(number), reply))
      case .call(let ticket, let call):
        guard case .script(let script, let keys, let arguments) = call.body else { break }
        let source = script.source
          .replacing("redis.call('TIME')", with: "{0, \((Self.epoch + now) * 1000)}")
          .replacing("'PX', 2000", with: "'PX', 600000")
        let words = [bytes("EVAL"), bytes(source), bytes("1")] + keys + arguments
        let reply = try runner.client.command(words)
        #expect(ScriptAnswer(reply)?.word == .ok, "\(reply)")
        _ = hosts[host].answered(ticket, reply, now)
      case .freed, .leave: Issue.record("only locks do that")
      }
    }
    return answered
  }
}

@Suite(.needsRedis) struct TurnTests {
  private func starts(of requests: [TurnRig.Request], _ check: @Sendable ([Int64]) -> Void)
    async throws
  {
    try await withSessions { _, runner in
      var rig = TurnRig(runner)
      check(try rig.starts(of: requests))
    }
  }

  @Test func readersOfOneRouteContinueTogetherAfterOneTurn() async throws {
    let chart = TurnRig.Request(route: "GET /chart", duration: 2000, saves: false)
    try await starts(of: Array(repeating: chart, count: 6)) { starts in
      #expect(starts[0] == 0 && starts.dropFirst().allSatisfy { (1000...1025).contains($0) })
    }
  }

  @Test func otherRoutesKeepTheirPlacesBehindARead() async throws {
    let search = TurnRig.Request(route: "POST /search", duration: 400, saves: false)
    try await starts(of: [search] + Array(repeating: .init(arrival: 100), count: 4)) { starts in
      let sorted = starts.sorted()
      #expect(sorted[1] == 400 && zip(sorted, sorted.dropFirst()).allSatisfy { $1 - $0 >= 50 })
    }
  }

  @Test func aWaiterGivesUpAfterTwoSecondsWithoutASave() async throws {
    let pages = "abcdef".map { TurnRig.Request(route: "GET /\($0)", duration: 3000, saves: false) }
    try await starts(of: pages) { #expect($0.sorted().suffix(3) == [2000, 2000, 2000]) }
  }

  @Test func aWaiterGivesUpAfterFiveSecondsInAll() async throws {
    try await starts(of: Array(repeating: .init(duration: 900), count: 10)) {
      #expect($0.sorted().suffix(4) == [5000, 5000, 5000, 5000])
    }
  }

  @Test func waitersThatHaveLeftDelayNobody() async throws {
    let gone = [TurnRig.Request](repeating: .init(arrival: 10, departure: 100), count: 3)
    try await starts(of: [.init(duration: 200)] + gone + [.init(arrival: 20)]) {
      #expect($0[4] == 200)
    }
  }

  @Test func aBusyHostDoesNotStarveAnother() async throws {
    // Only the second request is on the other host before the stream has ended.
    let requests = (Int64(0)..<80).map { number -> TurnRig.Request in
      if number.isMultiple(of: 2) { return .init(arrival: number * 20) }
      return .init(arrival: number == 1 ? 10 : 6000)
    }
    try await starts(of: requests) { #expect($0[1] < 300) }
  }

  @Test func aRequestWaitsTwoSecondsForAMasterThatAcceptsWrites() async throws {
    try await withSessions { _, runner in
      var rig = TurnRig(runner)
      rig.outage = 0..<10_000
      let starts = try rig.starts(of: [.init(arrival: 99, saves: false)])
      #expect(starts == [2100])
    }
  }

  @Test(arguments: TestRun.seeds(1...8))
  func writersThatAnOutageDelaysNeverOverlap(seed: UInt64) async throws {
    try await withSessions { _, runner in
      var rig = TurnRig(runner, seed: seed)
      rig.outage = 300..<Int64.random(in: 400...1800, using: &rig.random)
      let requests = (0..<10).map { _ in
        TurnRig.Request(
          arrival: .random(in: 0...1000, using: &rig.random),
          duration: .random(in: 1...150, using: &rig.random))
      }
      let writers = zip(try rig.starts(of: requests), requests).sorted { $0.0 < $1.0 }
      for (earlier, later) in zip(writers, writers.dropFirst()) {
        #expect(rig.end(of: earlier.1, from: earlier.0) <= later.0, "seed \(seed)")
      }
    }
  }

  /// The next master may name a holder that has ended its turn, or grant a retried call too late.
  @Test(arguments: TestRun.seeds(1...12))
  func oneHostsWritersNeverOverlapAfterACrash(seed: UInt64) async throws {
    try await withSessions { _, runner in
      var rig = TurnRig(runner, seed: seed, hostCount: 1)
      rig.outage = 300..<Int64.random(in: 500...1200, using: &rig.random)
      let unanswered = Int64.random(in: 250..<300, using: &rig.random)
      rig.crash = (unanswered - .random(in: 0...60, using: &rig.random), unanswered)
      let requests = (0..<12).map { _ in
        TurnRig.Request(
          arrival: .random(in: 100...300, using: &rig.random),
          duration: .random(in: 10...50, using: &rig.random))
      }
      let writers = zip(try rig.starts(of: requests), requests).sorted { $0.0 < $1.0 }
      for (earlier, later) in zip(writers, writers.dropFirst()) {
        #expect(rig.end(of: earlier.1, from: earlier.0) <= later.0, "seed \(seed)")
      }
      let last = try #require(writers.last).0
      #expect(last < max(rig.outage.upperBound, 1300) + 12 * 50, "seed \(seed)")
    }
  }

  @Test(arguments: TestRun.seeds(1...8)) func shortWritersNeverOverlap(seed: UInt64) async throws {
    try await withSessions { _, runner in
      var rig = TurnRig(runner, seed: seed)
      let requests = (0..<14).map { _ in
        let saves = Int.random(in: 0..<100, using: &rig.random) < 70
        return TurnRig.Request(
          route:
            "POST /\(saves ? "w" : "r")\(Int.random(in: 0..<100, using: &rig.random) < 50 ? "x" : "y")",
          arrival: .random(in: 0...1500, using: &rig.random),
          duration: .random(in: 1...300, using: &rig.random), saves: saves)
      }
      let writers = zip(try rig.starts(of: requests), requests).filter(\.1.saves)
        .sorted { $0.0 < $1.0 }
      for (earlier, later) in zip(writers, writers.dropFirst()) {
        #expect(earlier.0 + earlier.1.duration <= later.0, "seed \(seed)")
      }
    }
  }
}

struct RouteTableTests {
  private func route(_ text: String, in name: String = "shop") throws -> AppRoute {
    AppRoute(bytes(text), in: try #require(Namespace(name.utf8)))
  }

  @Test func aRouteIsAnAppsMethodAndPathWithoutIDs() throws {
    #expect(try route("GET /orders/7/pay") == route("GET /orders/a3f9/pay"))
    #expect(try route("GET /orders") != route("POST /orders"))
    #expect(try route("GET /orders") != route("GET /orders", in: "blog"))
  }

  @Test func aRouteOnlyReadsAfterFiveRequestsAndUntilItsFirstChange() throws {
    var table = RouteTable()
    let page = try route("GET /")
    let verdicts = [false, false, false, false, false, false, true, false].map {
      table.record(page, hasChanged: $0)
      return table.onlyReads(page)
    }
    #expect(verdicts == [false, false, false, false, true, true, false, false])
  }

  @Test func staysBoundedAndKeepsTheRoutesInUse() throws {
    var table = RouteTable()
    let page = try route("GET /")
    for _ in 0..<RouteTable.readsMin { table.record(page, hasChanged: false) }
    for number in 0..<5 * RouteTable.recentCountMax {
      table.record(AppRoute(digest: bytes("\(number)")), hasChanged: false)
      if number % 1000 == 0 { _ = table.onlyReads(page) }
    }
    let isKept = table.onlyReads(page)
    #expect(isKept && table.count <= 2 * RouteTable.recentCountMax)
  }
}
