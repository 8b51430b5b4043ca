// SPDX-License-Identifier: Apache-2.0
import RESP

/// A kind of command or transaction whose keys are in several hash slots.
package struct CrossSlotUse: Hashable, Sendable {
  /// What it takes to run it on a cluster.
  package enum Remedy: String, Sendable {
    case nothing = "none"
    case splitTransactions = "cluster.splitTransactions"
    case renameAcrossSlots = "cluster.renameAcrossSlots"
    case hashTag = "hash tag"
  }

  /// The command's name, or `MULTI` for a transaction.
  package let command: String
  /// The prefix of the key that is named first.
  package let keys: String
  package let remedy: Remedy

  /// The same use for any key.
  var withoutKeys: CrossSlotUse { CrossSlotUse(command: command, keys: "*", remedy: remedy) }
}

/// Follows one connection's commands, and finds those that span hash slots. It is pure.
struct CrossSlotAudit {
  private var isWatching = false
  private var isInTransaction = false
  /// The first key that was watched or queued.
  private var first: (slot: HashSlot, prefix: String)?
  private var spansSlots = false

  /// Whether the next command is judged by itself.
  var isIdle: Bool { !isWatching && !isInTransaction }

  mutating func observe(
    _ index: CommandIndex?, _ arguments: RequestArguments, _ planner: CommandPlanner
  ) -> CrossSlotUse? {
    let table = CommandTable.standard
    let route = index.map { table.facts($0).route } ?? .pass
    if route == .pinned(.transaction) { isInTransaction = true }
    if route == .pinnedOnly(.exec) || route == .pinnedOnly(.discard) || route == .local(.reset)
      || route == .pinnedOnly(.unwatch) && !isInTransaction
    {
      defer { self = CrossSlotAudit() }
      guard spansSlots, route == .pinnedOnly(.exec), let first else { return nil }
      return CrossSlotUse(
        command: "MULTI", keys: first.prefix, remedy: isWatching ? .hashTag : .splitTransactions)
    }
    guard let index else { return nil }
    let keys = planner.keys(of: index, arguments)
    let isWatch = route == .pinned(.watch) && !isInTransaction
    guard keys == .severalSlots || keys != .none && (isInTransaction || isWatch) else { return nil }

    var key: [UInt8] = []
    table.forEachKey(of: index, arguments: arguments) { if key.isEmpty { key = Array($0) } }
    let (slot, prefix) = (HashSlot(key: key), ProvisionalWrites.mask(key))
    func use(_ remedy: CrossSlotUse.Remedy) -> CrossSlotUse {
      CrossSlotUse(command: table[index].name, keys: prefix, remedy: remedy)
    }
    guard isInTransaction || isWatch else {
      return use(
        planner.isSplittable(index)
          ? .nothing : planner.isRename(index) ? .renameAcrossSlots : .hashTag)
    }
    first = first ?? (slot, prefix)
    let isApart = keys == .severalSlots || slot != first?.slot
    if isWatch {
      isWatching = true
      return isApart ? use(.hashTag) : nil
    }
    guard keys != .severalSlots || planner.isSplittable(index) else { return use(.hashTag) }
    spansSlots = spansSlots || isApart
    return nil
  }
}

extension WorkerContext {
  private static let planner = CommandPlanner()

  /// Counts an app's command if it spans hash slots (`commands.countCrossSlot`).
  @inline(never) func auditSlots(
    of client: Client, _ index: CommandIndex?, _ arguments: RequestArguments
  ) {
    guard client.isApp, !client.admission.isRestricted else { return }
    var audit = client.crossSlotAudit ?? CrossSlotAudit()
    if let use = audit.observe(index, arguments, Self.planner) { meter.crossedSlots(use) }
    client.crossSlotAudit = audit.isIdle ? nil : audit
  }
}
