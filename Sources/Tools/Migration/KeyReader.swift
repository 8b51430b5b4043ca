// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// The arguments of one `RESTORE`.
struct KeyRecord {
  let key: [UInt8]
  /// 0 if the key does not expire.
  let ttlMilliseconds: Int64
  let payload: [UInt8]

  var restore: Command { command("RESTORE", [key, Array("\(ttlMilliseconds)".utf8), payload]) }
}

/// Reads all databases of the source, one pipelined batch at a time.
struct KeyReader {
  /// Keys of one database that fit in memory together.
  struct Batch: Equatable {
    static let bytesMax: Int64 = 8 << 20

    let database: Int
    var keys: [[UInt8]] = []
    /// Each key's `MEMORY USAGE`.
    var sizes: [[UInt8]: Int64] = [:]
    var bytes: Int64 = 0

    /// A key that exceeds the limit gets a separate batch.
    static func split(_ keys: [[UInt8]], sizes: [Int64], database: Int) -> [Batch] {
      var batches: [Batch] = []
      for (key, size) in zip(keys, sizes) {
        let size = min(max(size, 0), 1 << 40)
        if batches.last.map({ $0.bytes + size > bytesMax }) ?? true {
          batches.append(Batch(database: database))
        }
        batches[batches.count - 1].keys.append(key)
        batches[batches.count - 1].sizes[key] = size
        batches[batches.count - 1].bytes += size
      }
      return batches
    }
  }

  private static let keysPerScan = 500

  private let server: Server
  private let databases: [Int]
  private let conversion: KeyConversion

  init(_ source: Source, names: ClusterKeyNames) {
    server = source.server
    databases = source.initial.keyCounts.keys.sorted()
    conversion = KeyConversion(names: names, nowMilliseconds: source.initial.nowMilliseconds)
  }

  func hasClusterKeyFormat() async throws -> Bool {
    let (key, value) = conversion.names.requiredLayout
    return try await ask([command("GET", [key])], in: conversion.names.database)[0].text == value
  }

  /// Like `SCAN`, this may report a key twice.
  func forEachBatch(_ body: (Batch) async throws -> Void) async throws {
    for database in databases {
      var cursor = "0"
      repeat {
        let scan = command("SCAN \(cursor) COUNT \(Self.keysPerScan)")
        guard let page = try await ask([scan], in: database)[0].elements, page.count == 2,
          let next = UInt64(page[0].text ?? ""), let keys = page[1].elements?.compactMap(\.payload)
        else { throw MigrationError("\(server.name) sent an invalid reply to SCAN.") }
        cursor = "\(next)"
        let usage = command("MEMORY USAGE")
        let sizes = try await ask(keys.map { usage + [$0] }, in: database)
          .map { $0.integerValue ?? 0 }
        for batch in Batch.split(keys, sizes: sizes, database: database) { try await body(batch) }
      } while cursor != "0"
    }
  }

  /// What the keys become on the cluster.
  func copies(of keys: [[UInt8]], in database: Int) async throws -> [KeyCopy] {
    let roles = keys.map { conversion.names.role(of: $0, inDatabase: database) }
    let reads = zip(keys, roles).map { KeyConversion.reads(for: $0, role: $1) }
    let commands = reads.joined().map { read -> Command in
      read.isHash
        ? command("HGETALL", [read.key])
        : command("ZRANGE", [read.key]) + command("0 -1 WITHSCORES")
    }
    var replies = try await ask(commands, in: database, tolerating: ["WRONGTYPE"])[...]
    return keys.indices.flatMap { index -> [KeyCopy] in
      let items = reads[index].map { _ in Self.items(in: replies.popFirst() ?? .null) }
      return conversion.copies(of: keys[index], role: roles[index], items: items)
    }
  }

  /// Finds the other keys that would get the same names on the cluster. The source is asked for
  /// them, because a set of all names would not fit in bounded memory.
  func collisions(
    of copies: [KeyCopy], in database: Int
  ) async throws -> [(key: [UInt8], database: Int)] {
    var found: [(key: [UInt8], database: Int)] = []
    let renamed = copies.filter { $0.target != $0.source }.map { (rival: $0.target, copy: $0) }
    for other in databases {
      // Two keys of the same name are reported once, from the lower database.
      let namesakes = other > database ? copies.map { (rival: $0.source, copy: $0) } : []
      let candidates = renamed + namesakes
      let rivals = try await self.copies(
        of: existing(candidates.map { $0.rival }, in: other), in: other)
      guard !rivals.isEmpty else { continue }
      let taken = Set(rivals.map { [$0.source, $0.target] })
      found += candidates.filter { taken.contains([$0.rival, $0.copy.target]) }
        .map { (key: $0.copy.source, database: other) }
    }
    return found
  }

  /// The values and TTLs, without the keys that have expired meanwhile.
  func records(of copies: [KeyCopy], in database: Int) async throws -> [KeyRecord] {
    let (dump, pttl) = (command("DUMP"), command("PTTL"))
    let commands = copies.flatMap { [dump + [$0.source], pttl + [$0.source]] }
    let replies = try await ask(commands, in: database)
    return copies.enumerated().compactMap { index, copy -> KeyRecord? in
      guard var payload = replies[2 * index].payload,
        let remaining = replies[2 * index + 1].integerValue,
        // `RESTORE` would read a remaining time of 0 as no expiry.
        remaining == -1 || remaining > 0
      else { return nil }
      switch copy.value {
      case .original: break
      case .hash(let items): payload = DumpPayload.hash(items)
      case .sortedSet(let items): payload = DumpPayload.sortedSet(items)
      }
      let ttl = copy.ttlMilliseconds ?? max(remaining, 0)
      return KeyRecord(key: copy.target, ttlMilliseconds: ttl, payload: payload)
    }
  }

  /// Usually none exists, which one command can tell.
  private func existing(_ keys: [[UInt8]], in database: Int) async throws -> [[UInt8]] {
    guard !keys.isEmpty, try await ask([command("EXISTS", keys)], in: database) != [.integer(0)]
    else { return [] }
    let replies = try await ask(keys.map { command("EXISTS", [$0]) }, in: database)
    return zip(keys, replies).filter { $0.1 != .integer(0) }.map { $0.0 }
  }

  private func ask(
    _ commands: [Command], in database: Int, tolerating tolerated: [String] = []
  ) async throws -> [RESPValue] {
    guard !commands.isEmpty else { return [] }
    let all = [command("SELECT \(database)")] + commands
    return Array(try await server.ask(all, tolerating: tolerated).dropFirst())
  }

  private static func items(in reply: RESPValue) -> [IndexItem] {
    let words = (reply.elements ?? []).map { $0.payload ?? [] }
    return stride(from: 0, to: words.count - 1, by: 2).map {
      IndexItem(member: words[$0], value: words[$0 + 1])
    }
  }
}
