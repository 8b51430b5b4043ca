// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// What a daemon's settings promise. The oracles derive their allowances from it.
struct Guarantees: Sendable {
  /// Whether writes wait for replicas, and can therefore return `UNREPLICATED`.
  var isReplicated = false
  /// Whether acknowledged writes survive failovers.
  var isInSync = false
  var isExactlyOnce = false
  /// A request that has waited this long may fail whatever became of it.
  var deadline = Duration.zero
}

extension Guarantees {
  /// How much earlier than the daemon's clock a client's may show a timeout.
  private static let toleranceMilliseconds = 120

  /// Asks the daemon for its active settings.
  init(of daemon: Daemon) throws {
    let client = try BlockingClient(daemon.endpoint)
    let rows = try (client.command(["HOLDFAST.CONFIG"]).elements ?? []).compactMap(\.dictionary)
    func value<Value: LosslessStringConvertible>(_ key: String, as _: Value.Type) throws -> Value {
      let text = rows.first { $0["key"]?.text == key }?["value"]?.text
      guard let value = text.flatMap({ Value($0) }) else {
        throw LabError.failed("HOLDFAST.CONFIG has \(text ?? "no value") for \(key)")
      }
      return value
    }
    self.init()
    let wait = try value("failover.waitMilliseconds", as: Int.self)
    deadline = .milliseconds(wait - Self.toleranceMilliseconds)
    isReplicated = try value("durability.mode", as: String.self) == "replicated"
    guard isReplicated else { return }
    isInSync = try value("durability.replicas", as: String.self) == "in-sync"
    guard try value("durability.exactlyOnce", as: Bool.self) else { return }
    // Stamps need Redis 7.0, which introduced this command.
    isExactlyOnce = try client.command(["EVAL_RO", "return 1", "1", "key"]).errorWord != "ERR"
  }
}
