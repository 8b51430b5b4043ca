// SPDX-License-Identifier: Apache-2.0
import Failover
import ProxyTestKit
import Sessions
import Testing

@testable import Proxy

/// Both verdicts, for every combination of conditions.
@Suite struct VerdictTests {
  private static let inSync = Durability.replicated(.inSync, timeoutMilliseconds: 100)

  private static let all: [WriteConditions] = WriteConditions.Master.allCases.flatMap { master in
    (0..<256).map { (bits: Int) in
      func has(_ bit: Int) -> Bool { bits & (1 << bit) != 0 }
      return WriteConditions(
        generation: has(6) ? 1 : 0, master: master,
        fence: has(0) ? .raised(covered: Instant(0)) : .none,
        isViewStale: has(1), lacksReplicas: has(2), isUnresponsive: has(7), isMemoryFull: has(3),
        mayBeCutOff: has(4),
        writeLease: has(5) ? .unconfirmed : .unlimited)
    }
  }

  @Test(arguments: Effect.allCases) func aRequestWaitsOnlyForItsOwnReasons(_ effect: Effect) {
    let reasons: [SendVerdict.Reason] =
      switch effect {
      case .read: []
      case .background, .continuation: [.fence]
      case .touch: [.fence, .memory]
      case .comparison: [.replicas, .memory]
      case .write, .blockingPop: [.fence, .replicas, .memory, .unresponsiveMaster]
      case .lock: [.confirmation, .fence, .replicas, .memory, .unresponsiveMaster]
      }
    for policy in [.async, .replicated(.all, timeoutMilliseconds: 100), Self.inSync] {
      for conditions in Self.all {
        let isGated = conditions.lacksReplicas && policy == Self.inSync
        let reason = reasons.first {
          switch $0 {
          case .confirmation: conditions.master != .confirmed
          case .fence: conditions.isFenced
          case .unresponsiveMaster: conditions.isUnresponsive && policy != .async
          case .replicas: isGated
          case .memory: conditions.isMemoryFull && policy != .async && !isGated
          }
        }
        #expect(conditions.sendVerdict(effect, policy) == reason.map(SendVerdict.wait) ?? .send)
      }
    }
  }

  @Test func handoverNoticeStopsNewWritesButDoesNotHoldReplies() {
    let reply = ReplyFacts(generation: 0, arrived: Instant(0), timeout: 100, needsWriteLease: true)
    for conditions in Self.all where !conditions.isFenced {
      var draining = conditions
      draining.fence = .draining
      #expect(draining.sendVerdict(.write, .async) == .wait(.fence))
      #expect(
        draining.replyVerdict(reply, at: Instant(1))
          == conditions.replyVerdict(reply, at: Instant(1)))
    }
  }

  /// The replicas may only be slow, and an error would then lose a renamed or imported session.
  @Test(arguments: [SessionCommand.Kind.create, .regenerate, .import], [-1, 0])
  func onlySessionCreationFailsIfReplicasDoNotRespond(
    _ kind: SessionCommand.Kind, reachedCount: Int
  ) {
    var conditions = WriteConditions()
    conditions.follow(InSyncShard(replicas: [1]).rig.worker.view)
    let reply = ReplyFacts(
      content: ReplyContent(of: .of(kind)), generation: conditions.generation, arrived: Instant(0),
      replicas: .inSync, timeout: 100, progress: .init(reachedCount: reachedCount))
    #expect(conditions.fallback(for: reply) == (kind == .create ? .unreplicated : .reply))
  }

  @Test(arguments: ReplyContent.allCases, [nil, false, true] as [Bool?])
  func aReplyIsReleasedOnlyIfSafeAndEveryHoldEnds(_ content: ReplyContent, isOnReplicas: Bool?) {
    let reply = ReplyFacts(
      content: content, generation: 0, arrived: Instant(0),
      replicas: isOnReplicas.map { _ in .inSync },
      timeout: 100, failoverWait: 500, needsWriteLease: true,
      progress: .init(reachedCount: 2, isOnPromotable: isOnReplicas ?? false))
    for conditions in Self.all {
      let (early, late) = (
        conditions.replyVerdict(reply, at: Instant(99)),
        conditions.replyVerdict(reply, at: Instant(500))
      )
      let isCurrent =
        !conditions.isFenced && !conditions.isViewStale && conditions.writeLease == .unlimited
      let isSafe = isCurrent && isOnReplicas ?? (conditions.master != .unverified)
      switch (early, late) {
      case (.release, .release): #expect(isSafe && conditions.generation == 0)
      case (.retry(let fallback), .retry):
        #expect(
          conditions.generation == 1 && fallback == (content.isOnlyData ? .reply : .uncertain))
      case (.hold, .expire(let fallback)):
        #expect(!isSafe && conditions.generation == 0)
        let isProbablyLost =
          conditions.mayBeCutOff && isOnReplicas != nil || conditions.writeLease != .unlimited
        if content.isOnlyData {
          #expect(fallback == (content == .data && isProbablyLost ? .uncertain : .reply))
        } else {
          #expect(content != .acknowledgement || fallback != .reply)
          #expect(fallback != (isOnReplicas == nil ? .unreplicated : .uncertain))
        }
      default: Issue.record("\(early), then \(late), for \(conditions)")
      }
    }
  }
}
