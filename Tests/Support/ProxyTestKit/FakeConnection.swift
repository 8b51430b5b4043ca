// SPDX-License-Identifier: Apache-2.0
import Proxy
import RESP

/// The server's side of a connection to a fake Redis.
package final class FakeConnection {
  package let id: Int64
  package unowned let master: FakeMaster
  package var inbox: [UInt8] = []
  package var outbox: [UInt8] = []
  /// Whether the server has closed the connection, possibly through `CLIENT KILL`.
  package var isGone = false
  /// Whether the worker has closed its end. Commands that it already sent are still executed.
  package var isAbandoned = false
  package var database = 0
  package var version = RESPVersion.two
  package var isAuthenticated = false
  package var channels: Set<String> = []
  /// Pattern subscriptions under the key "P", and sharded ones under "S".
  package var otherChannels: [String: Set<String>] = [:]
  package var queued: [[String]]?
  private var queuedResults: [Int: [UInt8]] = [:]
  package var isDirty = false
  package var watched: [String: Int] = [:]
  package var blockedOn: String?
  /// The raw bytes of the current request, because decoding it as UTF-8 can lose data.
  package private(set) var request: [UInt8] = []
  private var queuedRequests: [[UInt8]] = []
  /// On a cluster node: whether `ASKING` applies, and the keys of the open transaction.
  var isAsking = false
  var transactionKeys: [[UInt8]] = []
  private var skipsReply = false
  private var scanner = RequestScanner(limits: ScanLimits())

  package init(id: Int64, master: FakeMaster) {
    self.id = id
    self.master = master
  }

  /// Executes up to `limit` received commands and returns their number.
  @discardableResult package func run(limit: Int = .max) -> Int {
    var count = 0
    while count < limit, !isGone, !master.isFrozen, blockedOn == nil, let command = takeCommand() {
      count += 1
      let (isSkipped, length) = (skipsReply, outbox.count)
      skipsReply = false
      take(Self.withoutStampScripts(command))
      if isSkipped { outbox = Array(outbox.prefix(length)) }
    }
    return count
  }

  private func takeCommand() -> [String]? {
    guard !inbox.isEmpty else { return nil }
    let found: ([String], Int)? = inbox.withUnsafeBytes { bytes in
      guard let request = try? scanner.next(in: bytes, from: 0) else { return nil }
      let words = scanner.arguments.map {
        String(decoding: bytes[$0.start..<$0.end], as: UTF8.self)
      }
      return (words, request.byteCount)
    }
    guard let (words, byteCount) = found else { return nil }
    request = Array(inbox[..<byteCount])
    inbox.removeFirst(byteCount)
    return words
  }

  private func take(_ command: [String]) {
    let line = command.joined(separator: " ")
    master.log.append(line)
    master.offset += 1
    switch master.fault?(line, self) {
    case .dropBefore: return end()
    case .dropAfter:
      answer(command)
      return end()
    case .error(let text):
      outbox.writeError(text)
      if queued != nil { isDirty = true }
    case .bytes(let bytes, let isLast):
      outbox += bytes
      if isLast { close() }
    case .result(let bytes):
      guard let position = queued?.count, command != ["EXEC"] else {
        queued = nil
        return outbox += bytes
      }
      queuedResults[position] = bytes
      answer(command)
    case nil where master.checksArity && !hasFittingArity(command):
      outbox.writeError("ERR wrong number of arguments for '\(command[0].lowercased())' command")
      if queued != nil { isDirty = true }
    case nil: answer(command)
    }
  }

  private func hasFittingArity(_ command: [String]) -> Bool {
    let found = Array(command[0].utf8).withUnsafeBytes { name in
      Array((command.count > 1 ? command[1] : "").utf8).withUnsafeBytes {
        CommandTable.standard.find(name: name, subcommand: $0)
      }
    }
    guard let found else { return true }
    let arity = Int(CommandTable.standard.facts(found).arity)
    return arity >= 0 ? command.count == arity : command.count >= -arity
  }

  /// Closes the connection from the server's side. Pending replies are still delivered.
  package func close() {
    isGone = true
    inbox = []
    master.connections[id] = nil
  }

  /// Resets the connection from the server's side. Pending replies are lost.
  package func end() {
    isGone = true
    outbox = []
    inbox = []
    master.connections[id] = nil
  }

  private func answer(_ command: [String]) {
    let name = command[0].uppercased()
    if master.password != nil, !isAuthenticated, !["AUTH", "HELLO", "RESET"].contains(name) {
      return outbox.writeError("NOAUTH Authentication required.")
    }
    let isSubscribed = hasChannels && version == .two
    if isSubscribed, !name.hasSuffix("SUBSCRIBE"), !["PING", "RESET"].contains(name) {
      return outbox.writeError("ERR Can't execute '\(name.lowercased())': only ...")
    }
    if ["EXEC", "DISCARD"].contains(name), command.count > 1 { return answerMalformed(name) }
    if master.isBusy, !answersBusy(name, command) {
      let text = "BUSY Redis is busy running a script."
      guard name == "EXEC" else {
        isDirty = true
        return outbox.writeError(text)
      }
      (queued, watched) = (nil, [:])
      return outbox.writeError("EXECABORT Transaction discarded because of: \(text)")
    }
    if queued != nil, !["EXEC", "DISCARD", "MULTI", "WATCH", "RESET"].contains(name) {
      if let rejection = rejection(of: command) {
        isDirty = true
        return outbox.writeError(rejection)
      }
      queued?.append(command)
      queuedRequests.append(request)
      return outbox.writeSimple("QUEUED")
    }
    if let rejection = master.commands?.rejection(of: command) {
      return outbox.writeError(rejection)
    }
    if master.commands?.execute(command, on: self) == true { return }
    if !answerConnection(name, command) { execute(name, command) }
  }

  private func answersBusy(_ name: String, _ command: [String]) -> Bool {
    ["AUTH", "HELLO", "RESET", "MULTI", "DISCARD", "WATCH", "UNWATCH"].contains(name)
      || (name == "SCRIPT" && command[1] == "KILL")
  }

  private func answerMalformed(_ name: String) {
    let text = "wrong number of arguments for '\(name.lowercased())' command"
    guard name == "EXEC" else {
      isDirty = true
      return outbox.writeError("ERR \(text)")
    }
    (queued, watched) = (nil, [:])
    outbox.writeError("EXECABORT Transaction discarded because of: \(text)")
  }

  private func answerConnection(_ name: String, _ command: [String]) -> Bool {
    switch name {
    case "AUTH":
      if command.last == master.password {
        isAuthenticated = true
        outbox.writeSimple("OK")
      } else if outbox.isEmpty {
        // Redis 7.2 omits this error behind an unsent reply.
        outbox.writeError("WRONGPASS invalid username-password pair or user is disabled.")
      }
    case "HELLO":
      if let place = command.firstIndex(of: "AUTH"), place + 2 < command.count {
        isAuthenticated = command[place + 2] == master.password
        guard isAuthenticated else {
          outbox.writeError("WRONGPASS invalid username-password pair or user is disabled.")
          break
        }
      } else if master.password != nil, !isAuthenticated {
        outbox.writeError("NOAUTH HELLO must be called with the client already authenticated")
        break
      }
      if command.count > 1 { version = command[1] == "3" ? .three : .two }
      outbox.writeMapHeader(4, version)
      outbox.writeBulk("version")
      outbox.writeBulk("7.0.15")
      outbox.writeBulk("proto")
      outbox.writeInteger(Int64(version.rawValue))
      outbox.writeBulk("id")
      outbox.writeInteger(id)
      outbox.writeBulk("role")
      outbox.writeBulk(master.role == "master" ? "master" : "replica")
    case "CLIENT": answerClient(command)
    case "SELECT":
      guard let number = Int(command[1]), (0..<master.databasesMax).contains(number) else {
        outbox.writeError("ERR DB index is out of range")
        break
      }
      database = number
      outbox.writeSimple("OK")
    case "INFO" where command == ["INFO", "replication"] && !master.info.hasPrefix("role:"):
      outbox.writeBulk(master.replicationInfo)
    case "INFO" where command != ["INFO", "server"]: outbox.writeVerbatim(master.info, version)
    case "INFO": outbox.writeBulk("# Server\r\nredis_version:7.0.15\r\nrun_id:\(master.runID)\r\n")
    case "ROLE":
      outbox.writeArrayHeader(1)
      outbox.writeBulk(master.role)
    case "RESET":
      (database, version, channels, otherChannels, queued) = (0, .two, [], [:], nil)
      (watched, isAuthenticated) = ([:], false)
      outbox.writeSimple("RESET")
    case "PING" where hasChannels && version == .two:
      outbox.writeArrayHeader(2)
      outbox.writeBulk("pong")
      outbox.writeBulk(command.count > 1 ? command[1] : "")
    case "PING":
      if command.count > 1 { outbox.writeBulk(command[1]) } else { outbox.writeSimple("PONG") }
    case "SUBSCRIBE", "UNSUBSCRIBE", "PSUBSCRIBE", "PUNSUBSCRIBE", "SSUBSCRIBE", "SUNSUBSCRIBE":
      subscribe(name, command)
    case "MULTI":
      (queued, queuedRequests, queuedResults, isDirty) = ([], [], [:], false)
      outbox.writeSimple("OK")
    case "DISCARD":
      queued = nil
      watched = [:]
      outbox.writeSimple("OK")
    case "EXEC": executeQueued()
    case "WATCH":
      for key in command.dropFirst() { watched[key] = master.store.changes[key] ?? 0 }
      outbox.writeSimple("OK")
    case "UNWATCH":
      watched = [:]
      outbox.writeSimple("OK")
    default: return false
    }
    return true
  }

  private func answerClient(_ command: [String]) {
    switch command[1].uppercased() {
    case "REPLY": skipsReply = true
    case "ID": outbox.writeInteger(id)
    case "KILL":
      let victim = Int64(command[3]).flatMap { master.connections[$0] }
      victim?.end()
      outbox.writeInteger(victim == nil ? 0 : 1)
    case "UNBLOCK":
      let waiting = Int64(command[2]).flatMap { master.connections[$0] }
      let isBlocked = waiting?.blockedOn != nil
      if isBlocked {
        waiting?.blockedOn = nil
        waiting?.outbox.writeError("UNBLOCKED client unblocked via CLIENT UNBLOCK")
      }
      outbox.writeInteger(isBlocked ? 1 : 0)
    default: outbox.writeSimple("OK")
    }
  }

  private var hasChannels: Bool {
    !channels.isEmpty || otherChannels.values.contains { !$0.isEmpty }
  }

  /// Sends one confirmation per channel. A command without arguments applies to all current
  /// channels, and gets a single confirmation if there are none.
  private func subscribe(_ name: String, _ command: [String]) {
    let kind = name.hasPrefix("P") ? "P" : name.hasPrefix("S") && name != "SUBSCRIBE" ? "S" : ""
    var names = kind == "" ? channels : otherChannels[kind] ?? []
    let wanted = command.count > 1 ? Array(command.dropFirst()) : names.sorted()
    for channel in wanted {
      if name.hasSuffix("UNSUBSCRIBE") { names.remove(channel) } else { names.insert(channel) }
      if kind == "" { channels = names } else { otherChannels[kind] = names }
      confirm(name, channel, kind)
    }
    if wanted.isEmpty { confirm(name, nil, kind) }
  }

  private func confirm(_ name: String, _ channel: String?, _ kind: String) {
    let count = { (kind: String) in self.otherChannels[kind]?.count ?? 0 }
    outbox.writePushHeader(3, version)
    outbox.writeBulk(name.lowercased())
    if let channel { outbox.writeBulk(channel) } else { outbox.writeNull(version) }
    outbox.writeInteger(Int64(kind == "S" ? count("S") : channels.count + count("P")))
  }

  private func executeQueued() {
    guard let commands = queued else { return outbox.writeError("ERR EXEC without MULTI") }
    queued = nil
    defer { watched = [:] }
    if isDirty {
      return outbox.writeError("EXECABORT Transaction discarded because of previous errors.")
    }
    if watched.contains(where: { (master.store.changes[$0.key] ?? 0) != $0.value }) {
      return outbox.writeNullArray(version)
    }
    if let rejection = commands.lazy.compactMap(rejection(of:)).first {
      return outbox.writeError("EXECABORT Transaction discarded because of: \(rejection)")
    }
    outbox.writeArrayHeader(commands.count)
    for (position, command) in commands.enumerated() {
      request = queuedRequests[position]
      if let result = queuedResults[position] {
        outbox += result
      } else if master.commands?.execute(command, on: self) != true {
        execute(command[0].uppercased(), command)
      }
      // Nothing blocks in a transaction.
      if blockedOn != nil { outbox.writeNullArray(version) }
      blockedOn = nil
    }
  }
}
