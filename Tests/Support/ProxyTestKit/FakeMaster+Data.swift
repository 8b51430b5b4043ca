// SPDX-License-Identifier: Apache-2.0
import RESP

// The data commands of the fake Redis.
extension FakeConnection {
  private static let writes: Set<String> = [
    "SET", "SETEX", "DEL", "INCR", "APPEND", "EXPIRE", "RPUSH", "BLPOP", "EVALSHA", "MSET",
  ]

  package static let wait = "(WAIT)"
  package static let readOnly = "READONLY You can't write against a read only replica."

  package func isRefused(_ name: String) -> Bool {
    Self.writes.contains(name) && master.role != "master"
  }

  func rejection(of command: [String]) -> String? {
    master.commands?.rejection(of: command)
      ?? (isRefused(command[0].uppercased()) ? Self.readOnly : nil)
  }

  package func execute(_ name: String, _ command: [String]) {
    let isWrite = Self.writes.contains(name)
    if isRefused(name) { return outbox.writeError(Self.readOnly) }
    if executeForStamps(command) { return }
    if name.hasPrefix("EVAL"), command.count == 3, command[2] == "1" {
      return outbox.writeError("ERR Number of keys can't be greater than number of args")
    }
    if name == "EVAL", command.last?.hasPrefix("holdfast:barrier") == true {
      return outbox.writeInteger(1)
    }
    if name != "WAIT", command != ["PUBLISH", "holdfast:barrier", ""] {
      master.store.executed.append(command.joined(separator: " "))
    }
    if isWrite, command.count > 1 { master.store.changes[command[1], default: 0] += 1 }
    let key = command.count > 1 ? command[1] : ""
    let value = self[key]
    switch name {
    case "GET": write(value)
    case "MGET":
      outbox.writeArrayHeader(command.count - 1)
      for name in command.dropFirst() { write(self[name]) }
    // The fake has no sorted sets.
    case "EXISTS": outbox.writeInteger(Int64(command.dropFirst().count { self[$0] != nil }))
    case "ZREM", "ZCARD", "UNLINK": outbox.writeInteger(0)
    case "ZRANGE": outbox.writeArrayHeader(0)
    case "ZSCAN": outbox.write(.array([.text("0"), .array([])]), version)
    case "TIME": outbox.write(.array([.text("1800000000"), .text("0")]), version)
    case "PING": outbox.writeSimple("PONG")
    case "ECHO": outbox.writeBulk(command[1])
    case "SET":
      if command.dropFirst(3).contains("NX"), value != nil { return write(nil) }
      self[key] = command[2]
      outbox.writeSimple("OK")
    case "MSET":
      for index in stride(from: 1, to: command.count - 1, by: 2) {
        self[command[index]] = command[index + 1]
      }
      outbox.writeSimple("OK")
    case "SETEX":
      self[key] = command[3]
      outbox.writeSimple("OK")
    case "DEL":
      self[key] = nil
      outbox.writeInteger(value == nil ? 0 : 1)
    case "INCR":
      let (next, isTooLarge) = (Int64(value ?? "0") ?? 0).addingReportingOverflow(1)
      if isTooLarge { return outbox.writeError("ERR increment or decrement would overflow") }
      self[key] = "\(next)"
      outbox.writeInteger(next)
    case "APPEND":
      self[key] = (value ?? "") + command[2]
      outbox.writeInteger(Int64((self[key] ?? "").utf8.count))
    case "EXPIRE": outbox.writeInteger(value == nil ? 0 : 1)
    case "RPUSH", "BLPOP": executeList(name, key, command)
    case "SCAN": scan(command)
    case "PUBLISH": outbox.writeInteger(0)
    case "WAIT" where master.isHoldingWaits: blockedOn = FakeConnection.wait
    case "WAIT": outbox.writeInteger(Int64(master.replicaCount))
    case "SCRIPT" where command.dropFirst().first == "KILL":
      if master.isBusy {
        outbox.writeSimple("OK")
      } else {
        outbox.writeError("NOTBUSY No scripts in execution right now.")
      }
      master.isBusy = false
    case "CONFIG" where command.count < 3, "SCRIPT" where command.count < 3:
      outbox.writeArrayHeader(0)
    case "SCRIPT" where command[1] == "EXISTS":
      outbox.writeArrayHeader(1)
      outbox.writeInteger(master.scripts.contains(command[2].lowercased()) ? 1 : 0)
    case "SCRIPT", "EVAL", "EVALSHA": executeScript(name, command)
    case "CONFIG" where command[1] == "SET":
      master.keyspaceEvents = command[3]
      outbox.writeSimple("OK")
    case "CONFIG" where command[2] == "notify-keyspace-events":
      outbox.writeMapHeader(1, version)
      outbox.writeBulk(command[2])
      outbox.writeBulk(master.keyspaceEvents)
    case "CONFIG":
      let found = master.settings.filter { command.contains("*") || command.contains($0.name) }
      outbox.writeMapHeader(found.count, version)
      for (name, value) in found {
        outbox.writeBulk(name)
        outbox.writeBulk(value)
      }
    // Redis also quotes at most 128 bytes of the name (`server.c`, `rejectCommandFormat`).
    default: outbox.writeError("ERR unknown command '\(command[0].prefix(128))'")
    }
  }

  private subscript(_ key: String) -> String? {
    get { master.store.values[database]?[key] }
    set { master.store.values[database, default: [:]][key] = newValue }
  }

  private func write(_ value: String?) {
    if let value { outbox.writeBulk(value) } else { outbox.writeNull(version) }
  }

  private func executeList(_ name: String, _ key: String, _ command: [String]) {
    if name == "BLPOP" {
      guard let value = self[key] else {
        // A timeout of "0" blocks. Any other expires immediately, unless `isPatient` is set.
        if command.last == "0" || master.isPatient {
          blockedOn = key
        } else {
          outbox.writeNullArray(version)
        }
        return
      }
      self[key] = nil
      return pop(key, value)
    }
    outbox.writeInteger(1)
    let waiting = master.readyConnections.first { $0.blockedOn == key && !$0.isAbandoned }
    guard let waiting else { return self[key] = command[2] }
    waiting.blockedOn = nil
    waiting.pop(key, command[2])
  }

  private func pop(_ key: String, _ value: String) {
    outbox.writeArrayHeader(2)
    outbox.writeBulk(key)
    outbox.writeBulk(value)
  }

  /// Returns two keys per call. The cursor is the number of keys returned so far.
  private func scan(_ command: [String]) {
    let keys = (master.store.values[database] ?? [:]).keys.sorted()
    let start = min(max(Int(command[1]) ?? 0, 0), keys.count)
    let end = min(start + 2, keys.count)
    outbox.writeArrayHeader(2)
    outbox.writeBulk(end == keys.count ? "0" : "\(end)")
    outbox.writeArrayHeader(end - start)
    for key in keys[start..<end] { outbox.writeBulk(key) }
  }

  /// Fakes scripting. By default, a script's digest is its padded text, and `EVALSHA` sets the
  /// first key to "scripted".
  private func executeScript(_ name: String, _ command: [String]) {
    if name == "SCRIPT" {
      let digest = master.digest(command[2])
      master.scripts.insert(digest)
      return outbox.writeBulk(digest)
    }
    if name == "EVAL" {
      master.scripts.insert(master.digest(command[1]))
      return outbox.writeSimple("OK")
    }
    guard master.scripts.contains(command[1].lowercased()) else {
      _ = master.store.executed.popLast()
      return outbox.writeError("NOSCRIPT No matching script. Please use EVAL.")
    }
    if let answer = master.scriptAnswer?(command) { return outbox.append(contentsOf: answer) }
    if command.count > 3 { self[command[3]] = "scripted" }
    outbox.writeBulk("ran")
  }

  package static func digest(of script: String) -> String {
    String((script + String(repeating: "0", count: 40)).prefix(40))
  }
}
