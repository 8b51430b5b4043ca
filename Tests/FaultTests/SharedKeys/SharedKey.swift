// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab
import Synchronization
import Testing

/// A key that clients of several daemons write, and the history of those writes.
final class SharedKey: Sendable {
  let name: String
  private let start = ContinuousClock.now
  private let history = Mutex<[KeyOperation]>([])

  init(_ name: String) { self.name = name }

  @discardableResult
  func send(_ command: KeyOperation.Command, on client: LabClient) async throws -> RESPValue {
    let sent = start.duration(to: .now)
    let reply = try await client.command(command.arguments(key: name))
    let period = sent...start.duration(to: .now)
    history.withLock { $0.append(KeyOperation(command: command, reply: reply, period: period)) }
    return reply
  }

  /// Expects that the writes and the final value are linearizable.
  func verify(on master: Node) async throws {
    let final = try await send(.get, on: LabClient.connect(master.endpoint))
    try #require(final.errorWord == nil)
    let operations = history.withLock { $0 }
    switch try await LabThread.run({ Linearizability.check(operations) }) {
    case .holds: break
    case .undecided: Issue.record("\(name): the search for an order has reached its limit")
    case .violated(let time):
      let last = operations.filter { $0.period.lowerBound <= time }.suffix(20).map(\.description)
      Issue.record("\(name) is not linearizable at \(time):\n\(last.joined(separator: "\n"))")
    }
  }
}
