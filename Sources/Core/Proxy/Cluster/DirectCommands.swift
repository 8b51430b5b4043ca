// SPDX-License-Identifier: Apache-2.0
import DequeModule
import RESP

/// The unanswered commands that the fast path has sent on a lane.
///
/// They have no ``ClusterRequest``, which saves about ten allocations each. This queue keeps only
/// what is needed to create their requests if the client leaves the fast path.
struct DirectCommands {
  struct Command {
    /// The position in the owner's reply order.
    let position: UInt64
    let slot: HashSlot
    let isWrite: Bool
    let byteCount: Int
    let sentMilliseconds: Int64
  }

  /// An idle client keeps a buffer for each shard, so it must stay small.
  private static let capacityKept = 2 << 10

  private var commands: Deque<Command> = []
  private var bytes: [UInt8] = []
  /// Where the first command's bytes begin.
  private var offset = 0

  var count: Int { commands.count }

  mutating func append(_ command: Command, _ frame: UnsafeRawBufferPointer) {
    commands.append(command)
    bytes.append(contentsOf: frame)
  }

  mutating func popFirst() -> Command? {
    guard let first = commands.popFirst() else { return nil }
    offset += first.byteCount
    if offset == bytes.count {
      bytes.removeAll(keepingCapacity: bytes.capacity <= Self.capacityKept)
      offset = 0
    } else if offset > Self.capacityKept, offset > bytes.count / 2 {
      bytes.releaseFirst(offset)
      offset = 0
    }
    return first
  }

  /// Removes and returns all commands with their bytes.
  mutating func popAll() -> [(command: Command, bytes: [UInt8])] {
    defer { self = DirectCommands() }
    var end = offset
    return commands.map { command in
      end += command.byteCount
      return (command, Array(bytes[end - command.byteCount..<end]))
    }
  }
}

extension ClusterRouter {
  @inline(__always) func answer(
    _ command: DirectCommands.Command, with reply: UnsafeRawBufferPointer, _ owner: Client,
    _ state: ClusterClient
  ) {
    state.finishDirect()
    keep(-command.byteCount, requests: -1, for: owner, state)
    context.answer(owner, command.position, reply)
  }

  /// Answers direct commands from a lane's output, where held replies arrive. Returns the replies
  /// that need the general path.
  func answerDirect(_ output: UnsafeRawBufferPointer, of lane: Lane) -> UnsafeRawBufferPointer {
    guard let owner = clients[lane.owner], let state = owner.cluster else { return output }
    let rest = lane.matchDirect(output) { answer($0, with: $1, owner, state) }
    if !rest.isEmpty { leaveFastPath(owner) }
    return rest
  }

  /// Turns a client's direct commands into requests, as if they had taken the general path. This
  /// must precede anything that looks at the client's parts or matches a lane's output.
  func leaveFastPath(_ client: Client) {
    guard let state = client.cluster, state.directCount > 0 else { return }
    var parts: [ClusterPart] = []
    for lane in state.lanes {
      for (command, bytes) in lane.direct.popAll() {
        let request = ClusterRequest(
          of: client.id, at: command.position,
          .client(.first, isSilent: false, isWrite: command.isWrite), partCount: 1,
          deadlineMilliseconds: command.sentMilliseconds + configuration.waitMilliseconds)
        request.keptBytes = command.byteCount
        let part = ClusterPart(request, index: 0, .slot(command.slot), .command(bytes))
        part.wasSent = true
        lane.expect(part)
        parts.append(part)
      }
    }
    state.replaceDirect(with: parts.sorted { $0.request.position < $1.request.position })
  }
}
