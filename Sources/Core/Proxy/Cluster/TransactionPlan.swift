// SPDX-License-Identifier: Apache-2.0
import RESP

/// The transactions, one for each slot, that execute a client's queued commands. It is pure.
struct TransactionPlan {
  struct Part {
    let target: ClusterTarget
    /// From `MULTI` to `EXEC`.
    fileprivate(set) var commands = [UInt8].command(["MULTI"])
    fileprivate(set) var count = 1
  }

  /// Where the reply to one of the client's commands comes from.
  struct Element: Sendable {
    let merge: ReplyMerge
    let isWrite: Bool
    /// The parts that execute it, in the order that ``merge`` expects.
    fileprivate(set) var parts: [Int] = []
  }

  private(set) var parts: [Part] = []
  private var elements: [Element] = []

  var merge: ReplyMerge { parts.count == 1 ? .first : .transaction(elements) }

  /// - Parameter home: The shard for a transaction without keys.
  init(_ queued: QueuedTransaction, home: Int, _ planner: CommandPlanner) {
    let first = queued.slot.map(ClusterTarget.slot) ?? .shard(home)
    if queued.spansSlots {
      split(queued.commands, planner, home: first)
    } else {
      parts = [Part(target: first)]
      parts[0].commands += queued.commands
      parts[0].count += queued.count
    }
    for index in parts.indices { add(.command(["EXEC"]), toPart: index) }
  }

  private mutating func add(_ command: [UInt8], toPart index: Int) {
    parts[index].commands += command
    parts[index].count += 1
  }

  private mutating func split(_ commands: [UInt8], _ planner: CommandPlanner, home: ClusterTarget) {
    let table = CommandTable.standard
    var indices: [ClusterTarget: Int] = [:]
    var last = home
    Self.forEachCommand(in: commands) { arguments in
      let index = table.find(arguments)
      // A command without keys, such as `PUBLISH`, stays with the command before it.
      var plan = CommandPlan(parts: [.init(target: last, command: Array(arguments.frame))])
      if case .plan(let keyed)? = planner.decideByKeys(index, arguments) { plan = keyed }
      var element = Element(
        merge: plan.merge, isWrite: index.map { table.facts($0).isWrite } ?? true)
      for piece in plan.parts {
        let part = indices[piece.target] ?? parts.count
        if part == parts.count {
          indices[piece.target] = part
          parts.append(Part(target: piece.target))
        }
        element.parts.append(part)
        add(piece.command, toPart: part)
        last = piece.target
      }
      elements.append(element)
    }
  }

  private static func forEachCommand(in commands: [UInt8], _ body: (RequestArguments) -> Void) {
    var scanner = RequestScanner(limits: ReplyMerge.limits)
    commands.withUnsafeBytes { bytes in
      var start = 0
      while let request = try? scanner.next(in: bytes, from: start) {
        let frame = UnsafeRawBufferPointer(rebasing: bytes[start..<start + request.byteCount])
        scanner.arguments.withUnsafeBufferPointer {
          body(RequestArguments(frame: frame, ranges: $0))
        }
        start += request.byteCount
      }
    }
  }
}
