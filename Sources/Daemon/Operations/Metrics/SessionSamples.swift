// SPDX-License-Identifier: Apache-2.0
import Gateway
import RESP
import ServiceLifecycle
import Synchronization

/// Metrics that require a query to Redis. They are sampled only if `metrics.listen` is set.
final class SessionSamples: Sendable {
  private struct State {
    var active: Int64?
    var largestUser: Int64?
    var withoutTTL: Int64?
  }

  private let state = Mutex(State())

  /// The number of live sessions; nil if unknown.
  var active: Int64? { state.withLock { $0.active } }
  /// The largest session count of any user, or 0 if all have few; nil if unknown.
  var largestUser: Int64? { state.withLock { $0.largestUser } }
  /// Session keys without a TTL, across all hosts; nil before the first scan.
  var withoutTTL: Int64? { state.withLock { $0.withoutTTL } }

  func lookAtActive(_ gateway: Gateway) async {
    // Without a reply, the values become unknown rather than stale.
    let answer = (try? await gateway.ask(["SESSION.STATS", "ACTIVE", "ALL"]))?.dictionary
    state.withLock {
      $0.active = answer?["active"]?.integerValue
      $0.largestUser = answer.map { $0["largest_user"]?.integerValue ?? 0 }
    }
  }

  /// The key that shares the last result between hosts. It holds no number during a scan.
  private static let sharedKey = "holdfast:keys-without-ttl"

  /// The longest step of a scan. If no step follows soon, the scan is considered abandoned, and
  /// another host may start one.
  private static let partSeconds = 300
  private static let abandonedSeconds = 600

  /// Scans the session database at the rate of `sessions.scanKeysPerSecond`, unless a host has done
  /// so recently. Many hosts often start together, and they share one Redis.
  func lookForKeysWithoutTTL(_ gateway: Gateway) async {
    let lifetime = "\(SampleService.sweepEverySeconds)"
    let mark = ["SET", Self.sharedKey, "scanning", "EX", "\(Self.abandonedSeconds)"]
    var count: Int64?
    if (try? await gateway.ask(mark + ["NX"]))?.text == "OK" {
      count = await countWithoutTTL(gateway, mark)
      // After a failure the key is deleted, so that another host may try.
      let end = count.map { ["SET", Self.sharedKey, "\($0)", "EX", lifetime] }
      _ = try? await gateway.ask(end ?? ["DEL", Self.sharedKey])
    } else {
      count = (try? await gateway.ask(["GET", Self.sharedKey]))?.text.flatMap { Int64($0) }
    }
    state.withLock { $0.withoutTTL = count ?? $0.withoutTTL }
  }

  /// Scans in steps, and renews the marker between them. Returns nil if the scan fails.
  private func countWithoutTTL(_ gateway: Gateway, _ mark: [String]) async -> Int64? {
    var (count, cursor): (Int64, String) = (0, "0")
    repeat {
      let sweep = ["SESSION.SWEEP", "DRYRUN", "FOR", "\(Self.partSeconds)", "CURSOR", cursor]
      guard let answer = (try? await gateway.ask(sweep))?.dictionary,
        let found = answer["without_ttl"]?.integerValue, let next = answer["cursor"]?.text
      else { return nil }
      (count, cursor) = (count + found, next)
      _ = try? await gateway.ask(mark)
    } while cursor != "0"
    return count
  }
}

/// Refreshes ``SessionSamples`` and the status page's ``TrafficHistory``.
package struct SampleService: Service {
  private let daemon: RunningDaemon

  static let activeEverySeconds = 15
  static let sweepEverySeconds = 3600
  /// How often a host looks whether another one has scanned.
  private static let lookSeconds = 300...900

  /// Asks this daemon.
  package init(daemon: RunningDaemon) { self.daemon = daemon }

  /// Asks until the daemon stops.
  package func run() async throws {
    let (samples, gateway) = (daemon.samples, daemon.gateway)
    await cancelWhenGracefulShutdown {
      await withTaskGroup(of: Void.self) { tasks in
        tasks.addTask { await daemon.recorder.record(gateway, daemon.monitor) }
        tasks.addTask {
          while !Task.isCancelled {
            await samples.lookAtActive(gateway)
            try? await Task.sleep(for: .seconds(Self.activeEverySeconds))
          }
        }
        tasks.addTask {
          while !Task.isCancelled {
            await samples.lookForKeysWithoutTTL(gateway)
            try? await Task.sleep(for: .seconds(Int.random(in: Self.lookSeconds)))
          }
        }
      }
    }
  }
}
