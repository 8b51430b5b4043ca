// SPDX-License-Identifier: Apache-2.0
import Gateway
import RESP
import ServiceLifecycle
import Synchronization

/// Figures that Redis must be asked for. They are looked up now and then, and only where
/// `metrics.listen` is set.
final class SessionSamples: Sendable {
  private struct State {
    var active: Int64?
    var largestUser: Int64?
    var withoutTTL: Int64?
  }

  private let state = Mutex(State())

  /// Living sessions; nil: not known.
  var active: Int64? { state.withLock { $0.active } }
  /// Sessions of the user who has most, where they are very many; nil: not known.
  var largestUser: Int64? { state.withLock { $0.largestUser } }
  /// Session keys without a time to live, of all hosts; nil: not looked for yet.
  var withoutTTL: Int64? { state.withLock { $0.withoutTTL } }

  func lookAtActive(_ gateway: Gateway) async {
    // Without an answer they are not known: what was true before an outage is no figure of it.
    let answer = (try? await gateway.ask(["SESSION.STATS", "ACTIVE"]))?.dictionary
    state.withLock {
      $0.active = answer?["active"]?.integerValue
      $0.largestUser = answer.map { $0["largest_user"]?.integerValue ?? 0 }
    }
  }

  /// The key with the result of the last scan, which all hosts read; it has no number while one
  /// scans.
  private static let sharedKey = "holdfast:keys-without-ttl"

  /// A part of a scan takes so long at most. Without another one soon, the scan is taken for
  /// abandoned, and another host may begin one.
  private static let partSeconds = 300
  private static let abandonedSeconds = 600

  /// Scans the whole database of sessions, at the rate of `sessions.scanKeysPerSecond`, if no host
  /// has done so lately. Many hosts are often started at once, and Redis is one for all.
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

  /// Scans part by part, and renews the mark in between. Nil: it has failed.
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
