// SPDX-License-Identifier: Apache-2.0

/// Whether one key's operations can have run one at a time, each between its request and its reply.
enum Linearizability: Equatable {
  case holds
  /// No order explains the replies up to the one that arrived at this time.
  case violated(at: Duration)
  /// The search has reached its limit.
  case undecided

  /// A point of the search, which explains the replies in the order of their arrival.
  private struct State: Hashable {
    /// The first operation that is not explained yet.
    var next = 0
    var value: Int64?
    /// The operations from `next` on that have already run.
    var applied: Set<Int> = []
  }

  /// - Parameter history: The operations, in any order, on a key that did not exist before.
  static func check(_ history: [KeyOperation], statesMax: Int = 500_000) -> Self {
    let answered = history.filter { $0.effect == .certain }
      .sorted { $0.period.upperBound < $1.period.upperBound }
    let operations = answered + history.filter { $0.effect == .unknown }
    let pending = pendingOperations(operations, answeredCount: answered.count)
    var (stack, visited, furthest) = ([State()], Set<State>(), 0)
    while let state = stack.popLast() {
      guard state.next < answered.count else { return .holds }
      guard visited.insert(state).inserted else { continue }
      guard visited.count <= statesMax else { return .undecided }
      furthest = max(furthest, state.next)
      stack += successors(of: state, operations, pending: pending[state.next]).reversed()
    }
    return .violated(at: answered[furthest].period.upperBound)
  }

  /// The likeliest come first, so that a valid history needs little backtracking.
  private static func successors(of state: State, _ operations: [KeyOperation], pending: [Int])
    -> [State]
  {
    var advanced = state
    advanced.next += 1
    if advanced.applied.remove(state.next) != nil { return [advanced] }
    var states: [State] = []
    for index in pending where !state.applied.contains(index) {
      let operation = operations[index]
      let (reply, value) = operation.command.run(on: state.value)
      guard operation.effect != .certain || reply == operation.reply else { continue }
      states.append(State(next: state.next, value: value, applied: state.applied.union([index])))
    }
    return states
  }

  /// For each reply, the operations that were in flight when it arrived, including its own.
  private static func pendingOperations(_ operations: [KeyOperation], answeredCount: Int) -> [[Int]]
  {
    let periods = operations.map(\.period)
    var unsent = periods.indices.sorted { periods[$0].lowerBound > periods[$1].lowerBound }
    var pending: Set<Int> = []
    return (0..<answeredCount).map { index in
      while let next = unsent.last, periods[next].lowerBound <= periods[index].upperBound {
        pending.insert(unsent.removeLast())
      }
      pending.remove(index - 1)
      return pending.sorted()
    }
  }
}
