// SPDX-License-Identifier: Apache-2.0
import Failover
import Gateway
import Histogram
import NIOCore
import Proxy
import RESP
import Monitor

// `HOLDFAST.TOP`: counts since the start and recent latencies. Two answers together give rates.
extension Console {
  func top() async -> RESPValue {
    guard let snapshot = try? await daemon.snapshot(), let traffic = snapshot.traffic else {
      return Self.stopping
    }
    let counts = snapshot.counts
    let processes = await clients()
    return .fields(
      [("time-ms", .integer(snapshot.nowMilliseconds))] + snapshot.master + [
        ("clients", .count(counts.clients)),
        ("waiting", .count(counts.waiting)), ("in-flight", .count(counts.inFlight)),
        ("classes", .array(TrafficClass.allCases.map { Self.row($0, traffic) })),
        ("own-errors", Self.ownErrors(counts)),
        ("commands", Self.commands(traffic)), ("processes", processes),
      ])
  }

  /// Errors that Holdfast answered itself. The classes count only Redis' replies.
  private static func ownErrors(_ counts: WorkerStatistics) -> RESPValue {
    let names = ["nomaster", "uncertain", "overloaded", "unreplicated", "denied"]
    let counters = Snapshot.counters(counts)
    return .fields(names.compactMap { name in counters.first { $0.0 == name } })
  }

  private static func row(_ kind: TrafficClass, _ traffic: Traffic) -> RESPValue {
    let one = traffic.classes[Int(kind.rawValue)]
    let recent = one.recent
    func percentile(_ percent: Double) -> RESPValue {
      recent.totalCount == 0 ? .null : .integer(Int64(recent.valueAtPercentile(percent)))
    }
    return .fields([
      ("class", .text(kind.name)), ("commands", .integer(Int64(clamping: one.count))),
      ("errors", .integer(Int64(clamping: one.errors))), ("p50-us", percentile(50)),
      ("p99-us", percentile(99)), ("p99.9-us", percentile(99.9)), ("max-us", percentile(100)),
    ])
  }

  private static func commands(_ traffic: Traffic) -> RESPValue {
    let names = CommandTable.standard.specs.map(\.name) + ["(unknown)"]
    let used = zip(names, traffic.commands).filter { $0.1 > 0 }.sorted { $0.1 > $1.1 }
    // All of them: a command missing from one answer would get a wrong rate from the next.
    return .array(
      used.map { name, count in
        .fields([
          ("command", .text(String(name.map { $0 == "|" ? " " : $0 }))),
          ("count", .integer(Int64(clamping: count))),
        ])
      })
  }
}
