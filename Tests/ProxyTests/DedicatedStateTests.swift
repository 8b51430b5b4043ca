// SPDX-License-Identifier: Apache-2.0
import ProxyTestKit
import Testing

@testable import Proxy

/// What `MULTI`, `EXEC`, `WATCH`, `RESET` and a lost connection do in each state.
@Suite struct DedicatedStateTests {
  /// How to come to each state of a transaction.
  static let states: [(name: String, events: @Sendable (inout Pinned) -> Void)] = [
    ("none", { _ in }),
    ("watching", { $0.watched(at: 3) }),
    ("open", { $0.began(at: 0) }),
    (
      "open, writing",
      {
        $0.began(at: 0); $0.queued(isWrite: true)
      }
    ),
    (
      "open, poisoned",
      {
        $0.began(at: 0); $0.refusedOne()
      }
    ),
    (
      "open, watching",
      {
        $0.watched(at: 3); $0.began(at: 0)
      }
    ),
    (
      "ending",
      {
        $0.began(at: 0); $0.sentEnd()
      }
    ),
    (
      "ending, watching",
      {
        $0.watched(at: 3); $0.began(at: 0); $0.sentEnd()
      }
    ),
    (
      "broken",
      {
        $0.watched(at: 3); _ = $0.lost([])
      }
    ),
    (
      "failed",
      {
        $0.began(at: 0); _ = $0.lost([])
      }
    ),
    (
      "failed, watched",
      {
        $0.watched(at: 3); $0.began(at: 0); _ = $0.lost([])
      }
    ),
    (
      "postponed",
      {
        $0.began(at: 0); $0.postponed(from: 0, at: 0)
      }
    ),
  ]

  private func pinned(_ state: Int) -> Pinned {
    var pinned = Pinned()
    Self.states[state].events(&pinned)
    return pinned
  }

  private func text(_ pinned: Pinned) -> String {
    let transaction =
      switch pinned.transaction {
      case .none: "none"
      case .open(let isPoisoned, let isWriting):
        "open" + (isPoisoned ? "+poisoned" : "") + (isWriting ? "+writing" : "")
      case .ending: "ending"
      case .postponed: "postponed"
      case .failed(let isWatchBroken): isWatchBroken ? "failed+watch" : "failed"
      }
    switch pinned.watch {
    case .none: return transaction
    case .since(let position): return "\(transaction) watch \(position)"
    case .broken: return "\(transaction) broken"
    }
  }

  @Test func connectionLossTransitionsFromEveryState() {
    let left = (0..<Self.states.count).map { state in
      var pinned = pinned(state)
      _ = pinned.lost([])
      return text(pinned)
    }
    #expect(
      left == [
        "none", "none broken", "failed", "failed", "failed", "failed+watch", "none", "none",
        "none broken", "failed", "failed+watch", "postponed",
      ])
  }

  @Test func endOfTransactionResetsEveryState() {
    for state in Self.states.indices {
      var pinned = pinned(state)
      pinned.ended()
      #expect(text(pinned) == "none" && pinned.isOver && !pinned.isMidway)
    }
  }

  @Test func newWatchDoesNotRestoreLostWatch() {
    let left = Self.states.indices.map { state in
      var pinned = pinned(state)
      pinned.watched(at: 9)
      return text(pinned)
    }
    #expect(left[0] == "none watch 9" && left[1] == "none watch 9" && left[8] == "none broken")
  }

  @Test func unwatchClearsOnlyEarlierWatches() {
    var pinned = Pinned()
    pinned.watched(at: 5)
    pinned.unwatched(at: 4)
    #expect(pinned.isWatching, "a later WATCH was on its way")
    pinned.unwatched(at: 6)
    #expect(text(pinned) == "none")
    pinned.watched(at: 7)
    _ = pinned.lost([])
    pinned.unwatched(at: 8)
    #expect(text(pinned) == "none")
  }

  @Test func refusalsAndWritesAreTrackedOnlyInOpenTransaction() {
    for state in Self.states.indices {
      var pinned = pinned(state)
      let before = text(pinned)
      pinned.refusedOne()
      pinned.queued(isWrite: true)
      #expect((text(pinned) == before) == !before.hasPrefix("open"), "\(before)")
      #expect(pinned.isPoisoned == before.hasPrefix("open"))
    }
  }

  @Test func anyConnectionStateKeepsConnectionDedicated() {
    #expect(Pinned().isOver)
    let events: [(inout Pinned) -> Void] = [
      { $0.began(at: 0) }, { $0.watched(at: 1) }, { $0.isTracking = true }, { $0.subscribed() },
      { $0.monitors() },
    ]
    for event in events {
      var pinned = Pinned()
      event(&pinned)
      #expect(!pinned.isOver)
    }
  }

  @Test func monitorModeSurvivesUnsubscribe() {
    var pinned = Pinned()
    pinned.subscribed()
    pinned.unsubscribedAll()
    #expect(pinned.stream == .none)
    pinned.monitors()
    pinned.subscribed()
    pinned.unsubscribedAll()
    #expect(pinned.stream == .monitor)
  }

  // MARK: What was unanswered

  private func command(
    _ name: String, _ kind: EntryKind = .client, _ verdict: Verdict = .uncertain,
    isFree: Bool = false
  ) -> Pinned.Unanswered {
    Pinned.Unanswered(name: name, kind: kind, verdict: verdict, isFreeToRepeat: isFree)
  }

  /// Redis refuses a second `MULTI`, and goes on with the first one's transaction.
  @Test func nestedMultiStartsNoTransaction() {
    var pinned = Pinned()
    pinned.began(at: 0)
    let outcomes = pinned.lost([
      command("MULTI", .transactionBegin), command("SET"), command("MULTI"), command("SET"),
    ])
    #expect(outcomes == [.ok, .queued, .queued, .queued])
  }

  @Test func connectionLossFailsOpenTransaction() {
    var pinned = Pinned()
    pinned.began(at: 0)
    let begin = command("MULTI", .transactionBegin)
    #expect(pinned.lost([begin, command("SET"), command("INCR")]) == [.ok, .queued, .queued])
    #expect(text(pinned) == "failed")
  }

  @Test func lostExecIsAbortedOrUncertain() {
    for (verdict, outcome) in [(Verdict.resend, Pinned.Outcome.aborted), (.uncertain, .uncertain)] {
      var pinned = Pinned()
      pinned.began(at: 0)
      pinned.sentEnd()
      #expect(pinned.lost([command("EXEC", .transactionEnd, verdict)]) == [outcome])
      #expect(text(pinned) == "none")
    }
  }

  @Test func lostDiscardSucceeds() {
    var pinned = Pinned()
    pinned.began(at: 0)
    pinned.sentEnd()
    #expect(pinned.lost([command("DISCARD", .transactionEnd)]) == [.ok])
  }

  @Test func singleCommandIsRetriedOnlyIfNothingElseCouldHaveRun() {
    for (isFree, outcome) in [(true, Pinned.Outcome.again), (false, .uncertain)] {
      var pinned = Pinned()
      #expect(pinned.lost([command("GET", .client, .resend, isFree: isFree)]) == [outcome])
    }
  }

  @Test func onlyTrailingRetryableCommandsAreRetried() {
    let get = command("GET", .client, .resend, isFree: true)
    let increment = command("INCR", .client, .uncertain, isFree: true)
    let overtaken = command("GET", .client, .resend)
    for between in [increment, overtaken] {
      var pinned = Pinned()
      #expect(pinned.lost([get, between, get, get]) == [.uncertain, .uncertain, .again, .again])
    }
  }

  @Test func unwatchDoesNotClearLaterWatch() {
    var pinned = Pinned()
    pinned.watched(at: 3)
    #expect(pinned.lost([command("UNWATCH", .unwatch), command("WATCH")]) == [.ok, .ok])
    #expect(text(pinned) == "none broken")
  }

  @Test func lostUnwatchStillClearsWatch() {
    var pinned = Pinned()
    pinned.watched(at: 1)
    #expect(pinned.lost([command("UNWATCH", .unwatch)]) == [.ok])
    #expect(text(pinned) == "none")
  }

  // MARK: Through a shard

  /// What is refused for want of room was not sent: nothing of it is under way.
  @Test func overloadedExecOrMonitorLeavesClientUsable() {
    for line in ["EXEC x", "MONITOR"] {
      let rig = Rig.serving {
        $0.inFlightMax = 1
        $0.opened = ["MONITOR"]
      }
      let (client, other) = (rig.connect(), rig.connect())
      rig.send(client, "WATCH a")
      rig.push(other, "GET a")
      rig.push(client, line)
      rig.pump()
      #expect(client.replies().first?.hasPrefix("-OVERLOADED") == true)
      #expect(rig.send(client, "PING") == ["+PONG"] && rig.send(client, "UNWATCH") == ["+OK"])
      #expect(rig.send(client, "GET a") == ["nil"])
      rig.expectNothingHeld()
    }
  }

  /// What was watched first may have changed, whatever is watched after it.
  @Test func lostWatchAbortsExecDespiteLaterWatch() {
    let rig = Rig.serving()
    let client = rig.connect()
    #expect(rig.send(client, "WATCH a") == ["+OK"])
    rig.serve(FakeMaster(port: 6380, runID: "run-b"))
    #expect(
      rig.send(client, "WATCH b", "MULTI", "SET b 1", "EXEC") == ["+OK", "+OK", "+QUEUED", "nil"])
    #expect(rig.send(client, "MULTI", "SET b 1", "EXEC") == ["+OK", "+QUEUED", "[+OK]"])
  }
}
