// SPDX-License-Identifier: Apache-2.0
import Failover

/// Runs `ask` for up to `limit` items at a time, and returns the results in the items' order.
package func inOrder<Item: Sendable, Answer: Sendable>(
  _ items: [Item], limit: Int = .max, _ ask: @escaping @Sendable (Item) async -> Answer
) async -> [Answer] {
  await withTaskGroup(of: (Int, Answer).self) { tasks in
    var answers: [(Int, Answer)] = []
    for (index, item) in items.enumerated() {
      if index >= limit, let answer = await tasks.next() { answers.append(answer) }
      tasks.addTask {
        let answer = await ask(item)
        return (index, answer)
      }
    }
    for await answer in tasks { answers.append(answer) }
    return answers.sorted { $0.0 < $1.0 }.map(\.1)
  }
}

/// Asks the servers concurrently, and returns the answers of those that give one.
func answers<Answer: Sendable>(
  of servers: [NodeAddress], _ ask: @escaping @Sendable (NodeAddress) async throws -> Answer?
) async -> [NodeAddress: Answer] {
  let all: [Answer?] = await inOrder(servers) { try? await ask($0) }
  return zip(servers, all).reduce(into: [:]) { $0[$1.0] = $1.1 }
}

/// The answers of several servers to one query, and why the other servers gave none.
package struct Answers<Value: Sendable>: Sendable {
  /// Bounds the connections of one query.
  private static var concurrencyMax: Int { 256 }

  package var values: [NodeAddress: Value]
  package var failures: [NodeAddress: ProbeFailure]

  package init(values: [NodeAddress: Value] = [:], failures: [NodeAddress: ProbeFailure] = [:]) {
    (self.values, self.failures) = (values, failures)
  }

  /// Asks each server once. The queries are concurrent, so dead hosts cost one timeout together.
  package init(
    of servers: [NodeAddress], _ query: @escaping @Sendable (NodeAddress) async throws -> Value
  ) async {
    let distinct = Array(Set(servers))
    let results: [Result<Value, any Error>] = await inOrder(distinct, limit: Self.concurrencyMax) {
      do {
        let value = try await query($0)
        return .success(value)
      } catch {
        return .failure(error)
      }
    }
    self.init()
    for (address, result) in zip(distinct, results) {
      switch result {
      case .success(let value): values[address] = value
      case .failure(let error):
        failures[address] = (error as? ConnectionError)?.failure ?? .malformed("\(error)")
      }
    }
  }

  package subscript(address: NodeAddress) -> Value? { values[address] }
}
