// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

/// What a master of the cluster can take, and what the copy would give it.
struct Capacity {
  /// A key's share of the hash tables and its expiry, which `MEMORY USAGE` omits.
  private static let overheadPerKey: Int64 = 48

  /// 0 if unlimited.
  private let maxMemory: Int64
  /// The memory in use without an earlier copy.
  private let baseline: Int64
  /// How much the replication backlog, which counts toward `maxmemory`, can still grow.
  private let backlogGrowth: Int64
  /// The lowest limit on one `RESTORE`.
  private let valueLimit: (name: String, bytes: Int64)
  private(set) var keyCount = 0
  private var bytes: Int64 = 0
  private var largest: (key: [UInt8], bytes: Int64) = ([], 0)

  init(of server: Server) async throws {
    let info = try await server.require(command("INFO"))
    func number(_ name: StaticString) -> Int64 {
      min(max(Int64(info.infoField(name) ?? "") ?? 0, 0), 1 << 53)
    }
    // Managed services deny CONFIG, so Redis' defaults are assumed there.
    func limit(_ name: String, otherwise bytes: Int64) async throws -> (name: String, bytes: Int64)
    {
      let reply = try await server.require(
        command("CONFIG GET \(name)"), tolerating: ["ERR", "NOPERM"])
      return (name, Int64(reply.dictionary?[name]?.text ?? "") ?? bytes)
    }
    let bulk = try await limit("proto-max-bulk-len", otherwise: 512 << 20)
    let buffer = try await limit("client-query-buffer-limit", otherwise: 1 << 30)
    valueLimit = bulk.bytes <= buffer.bytes ? bulk : buffer
    maxMemory = number("maxmemory")
    let backlog = number("repl_backlog_histlen")
    baseline = number("used_memory_startup") + backlog
    backlogGrowth =
      number("repl_backlog_active") == 0 ? 0 : max(number("repl_backlog_size") - backlog, 0)
  }

  /// Whether a key is large enough that only its dump can tell if it fits.
  func needsDump(ofSize size: Int64) -> Bool { size > valueLimit.bytes / 2 }

  mutating func addKey(ofSize size: Int64) {
    keyCount += 1
    bytes = min(bytes + size + Self.overheadPerKey, 1 << 60)
  }

  mutating func addDump(_ record: KeyRecord) {
    if record.payload.count > largest.bytes { largest = (record.key, Int64(record.payload.count)) }
  }

  func problems(of name: String) -> [String] {
    var problems: [String] = []
    let needed = baseline + bytes + min(bytes, backlogGrowth)
    if maxMemory > 0, needed > maxMemory {
      problems.append(
        "\(name) needs about \(size(bytes: needed)), but its maxmemory is "
          + "\(size(bytes: maxMemory)). Raise it there and on its replicas, or add shards.")
    }
    if largest.bytes > valueLimit.bytes {
      problems.append(
        "\(name) would reject the key '\(Conflicts.pattern(of: largest.key))' "
          + "(\(size(bytes: largest.bytes))), because its \(valueLimit.name) is "
          + "\(size(bytes: valueLimit.bytes)). Raise it there and on its replicas, or delete the key."
      )
    }
    return problems
  }
}
