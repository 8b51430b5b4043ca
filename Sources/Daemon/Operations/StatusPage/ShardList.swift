// SPDX-License-Identifier: Apache-2.0
import Failover
import Wording

/// A cluster's shards in slot order. Those with a problem have a separate table, so that they
/// are not lost among many healthy ones.
struct ShardList {
  /// After resharding, a shard may own thousands of ranges. The JSON status has them all.
  private static let rangesMax = 3

  private let cluster: ClusterStatus
  private let failing: Set<String>
  private var troubled: [ClusterStatus.Shard] = []
  private var healthy: [ClusterStatus.Shard] = []

  /// - Parameter failing: The masters at which requests are failing.
  init(_ cluster: ClusterStatus, failingAt failing: Set<String>) {
    self.cluster = cluster
    self.failing = failing
    let shards = cluster.shards.sorted { Self.firstSlot($0) < Self.firstSlot($1) }
    let tones: [Tone] = shards.map { condition(of: $0).tone }
    func select(_ tone: Tone) -> [ClusterStatus.Shard] {
      zip(shards, tones).filter { $0.1 == tone }.map { $0.0 }
    }
    troubled = select(.bad) + select(.warning)
    healthy = select(.good)
  }

  var problems: HTML { table("Shards with problems", troubled) }
  var others: HTML { table(troubled.isEmpty ? "Shards" : "Healthy shards", healthy) }

  private static func firstSlot(_ shard: ClusterStatus.Shard) -> Int {
    shard.slots.ranges.first?.lowerBound ?? Int.max
  }

  private func table(_ title: String, _ shards: [ClusterStatus.Shard]) -> HTML {
    guard !shards.isEmpty else { return "" }
    let rows: [HTML] = shards.map { row($0) }
    return """
      <section><h2>\(title) <span class="dim">\(shards.count) of \(cluster.shards.count)</span></h2>\
      <div class="card"><table class="shards"><thead><tr><th>Shard</th><th>State</th><th>Slots</th>\
      <th>Master</th><th>Replicas</th></tr></thead><tbody>\(rows)</tbody></table></div></section>
      """
  }

  private func row(_ shard: ClusterStatus.Shard) -> HTML {
    let (tone, state) = condition(of: shard)
    let master: String = shard.view.address?.description ?? "Unknown"
    var reason: HTML = ""
    // The banner has the cause if all shards share it.
    if let text = shard.reason, !cluster.awaitsAcceptance {
      let prefix = "\(master): "
      let cause: String = text.hasPrefix(prefix) ? String(text.dropFirst(prefix.count)) : text
      reason = #"<p class="dim">\#(cause)</p>"#
    }
    let none: HTML = #"<p class="dim">None</p>"#
    let replicas: [HTML] = shard.replicas.isEmpty ? [none] : shard.replicas.map { Self.line($0) }
    return """
      <tr><th scope="row" data-label="Shard">\(shard.index)</th>\
      <td class="state \(tone.rawValue)">\(tone.symbol) \(state)</td>\
      <td data-label="Slots">\(Self.slots(shard.slots))</td>\
      <td data-label="Master"><p>\(master)</p>\(reason)</td>\
      <td data-label="Replicas">\(replicas)</td></tr>
      """
  }

  private func condition(of shard: ClusterStatus.Shard) -> (tone: Tone, state: String) {
    guard shard.view.isServing else {
      return (.bad, shard.view.isFailoverImpossible ? "No master" : "Unavailable")
    }
    if failing.contains(shard.view.address?.description ?? "") { return (.bad, "Requests failing") }
    if !shard.slots.isEmpty, !shard.replicas.contains(where: { $0.isPromotable && $0.isLinked }) {
      return (.warning, "Cannot fail over")
    }
    return shard.replicas.allSatisfy(\.isLinked) ? (.good, "Serving") : (.warning, "Degraded")
  }

  private static func slots(_ slots: SlotSet) -> HTML {
    guard !slots.isEmpty else { return "None" }
    let ranges: [HTML] = slots.ranges.prefix(rangesMax).map { range -> HTML in
      "<span>\(SlotSet(range).slotList)</span> "
    }
    let moreCount = slots.ranges.count - ranges.count
    guard moreCount > 0 else { return "\(ranges)" }
    return #"\#(ranges)<p class="dim">\#(slots.slotCount) in \#(slots.ranges.count) ranges</p>"#
  }

  private static func line(_ replica: ClusterStatus.Replica) -> HTML {
    let tone: Tone = replica.failure != nil ? .bad : replica.isLinked ? .good : .warning
    var facts: [String] = []
    if let failure = replica.failure {
      facts.append(failure)
    } else if !replica.isLinked {
      facts.append("not replicating")
    } else if !replica.isPromotable {
      facts.append("cannot be promoted")
    }
    if replica.failure == nil, let lag = replica.lagBytes {
      facts.append("lag \(size(bytes: lag))")
    }
    let text: String = facts.isEmpty ? "replicating" : facts.joined(separator: ", ")
    return """
      <p>\(replica.address.description) <span class="state \(tone.rawValue)">\(tone.symbol) \(text)\
      </span></p>
      """
  }
}
