// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions
import Testing

/// Logouts during which a failover restores an attached key, but not its index on another shard.
@Suite struct AttachedKeyFailoverTests {
  /// Two users with one attached key each, which has its user's name.
  private struct Store {
    var keys: Set<String> = ["ann", "bob"]
    var indexed: Set<String> = ["ann", "bob"]

    mutating func answer(_ name: String, _ arguments: [String]) -> RESPValue {
      let ok = RESPValue.text("OK")
      // A script's first key, and the user in `user:{ann}:keys`.
      let key: String = arguments.count > 3 ? arguments[3] : ""
      let user = String(key.dropFirst(6).prefix(3))
      switch name {
      case "MGET": return .array([RESPValue](repeating: .null, count: arguments.count - 1))
      case "CLUSTER": return .text("a 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-16383\n")
      case "SCAN":
        let found: [RESPValue] = indexed.sorted().map { RESPValue.text("user:{\($0)}:keys") }
        return .array([.text("0"), .array(found)])
      case "attached":
        let page: [RESPValue] = indexed.contains(user) ? [.text("k0:\(user)"), .text("1")] : []
        return .array([ok, .array(page)])
      case "lifetime": return .integer(keys.contains(key) ? 1_000 : -2)
      case "erase": keys.remove(key)
      case "drop": indexed.remove(user)
      default: break
      }
      return .array([ok])
    }
  }

  private struct Outcome {
    var isConfirmed: Bool?
    var keys: Set<String> = []
    var pendingMembers: [[UInt8]] = []
  }

  private static func parse(_ target: String) -> SessionOperation? {
    var configuration = SessionConfiguration()
    configuration.isCluster = true
    let context = SessionContext(configuration)
    var random = SystemRandomNumberGenerator()
    let arguments: [[UInt8]] = [Array("SESSION.LOGOUTALL".utf8), Array(target.utf8)]
    let parsed: SessionOperation.Parsed = RequestArguments.withView(of: arguments) {
      SessionOperation.parse($0, context, random: &random)
    }
    guard case .operation(let operation) = parsed else { return nil }
    return operation
  }

  /// Runs a logout. Ann's key comes back at the first `INFO`, which follows all deletions.
  private static func logOut(_ target: String) -> Outcome {
    guard var operation = parse(target) else { return Outcome() }
    var store = Store()
    var hasFailedOver = false
    var step = operation.start(nowMilliseconds: 0)
    for _ in 0..<1_000 {
      switch step {
      case .call(let call):
        var replies: [RESPValue] = []
        for single in call.separated {
          let request: RESPValue? = single.request.withUnsafeBytes { RESPValue(reply: $0) }
          let elements: [RESPValue] = request?.elements ?? []
          let arguments: [String] = elements.map { $0.text ?? "" }
          let name: String = single.script?.name ?? arguments[0]
          if name == "INFO", !hasFailedOver {
            hasFailedOver = true
            store.keys.insert("ann")
            operation.masterChanged()
          }
          replies.append(store.answer(name, arguments))
        }
        for lead in replies.dropLast() {
          var bytes: [UInt8] = []
          bytes.write(lead, .two)
          bytes.withUnsafeBytes { operation.receivedLead($0) }
        }
        step = operation.received(replies.last ?? .null, nowMilliseconds: 0)
      case .confirm: step = operation.confirmed(true, nowMilliseconds: 0)
      case .pause: step = operation.resumed(nowMilliseconds: 0)
      case .reply(let reply):
        return Outcome(
          isConfirmed: SessionOperation.isConfirmed(reply), keys: store.keys,
          pendingMembers: operation.pendingRevocations.first?.members ?? [])
      }
    }
    return Outcome()
  }

  @Test func aLogoutOfEverybodyFindsTheKeyAgain() {
    let outcome = Self.logOut("*")
    #expect(outcome.isConfirmed == true)
    #expect(outcome.keys.isEmpty)
  }

  @Test func aUsersLogoutLeavesItsKeysToTheRetry() {
    let outcome = Self.logOut("ann")
    let members: [[UInt8]] = [Array("k0:ann".utf8)]
    #expect(outcome.isConfirmed == false)
    #expect(outcome.pendingMembers == members)
  }
}
