// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// What the daemon answers itself.
extension Shard {
  /// Answers a local command.
  func takeLocal(
    _ client: Client, _ command: LocalCommand, _ arguments: RequestArguments
  ) -> Taken {
    switch command {
    case .ping: ping(client, arguments)
    case .echo: reply(client) { $0.writeBulk(arguments[1]) }
    case .quit:
      reply(client) { $0.writeSimple("OK") }
      finish(client)
    case .hello, .select, .reset:
      guard client.order.isSettled else { return .wait(.settle) }
      // The client would leave its shared link, which has yet to end a given-up connection.
      guard !mayStillExecute(client) else { return awaitMaster(client) }
      return changeState(client, command, arguments)
    case .auth: return authenticate(client, arguments)
    case .time: reply(client) { self.writeTime(&$0) }
    case .role:
      reply(client) {
        $0.writeArrayHeader(3)
        $0.writeBulk("master")
        $0.writeInteger(0)
        $0.writeArrayHeader(0)
      }
    case .info: return takeInfo(client, arguments)
    case .noCluster:
      reply(client) { $0.writeError("ERR This instance has cluster support disabled") }
    case .unknownSubcommand:
      reply(client) { $0 += ErrorReply.unknownSubcommand(arguments) }
    case .keys: return takeKeys(client, arguments[1])
    case .configGet: return takeConfigGet(client, arguments)
    case .wait: return takeWait(client, arguments)
    case .waitAOF:
      reply(client) {
        $0.writeError(
          "\(ErrorWord.denied) WAITAOF is not supported; use WAIT or HOLDFAST.DURABILITY REPLICATED"
        )
      }
    case .holdfastLocks:
      return mayAdminister(client, arguments) ? takeLock(client, arguments) : .done
    case .clientList: return takeClientList(client, arguments)
    case .console:
      return mayAdminister(client, arguments) ? takeConsole(client, arguments) : .done
    case .holdfastDurability: takeDurability(client, arguments)
    case .holdfastFailovers:
      if mayAdminister(client, arguments) { describeFailovers(client, arguments) }
    case .holdfastPing:
      let state = isUsable(hostFigures) ? "READY" : "WAITING"
      reply(client) { $0.writeSimple(state) }
    case .command, .commandCount, .commandInfo, .commandList:
      describeCommands(client, command, arguments)
    case .clientID: reply(client) { $0.writeInteger(client.number) }
    case .clientInfo: reply(client) { $0.writeVerbatim(self.clientLine(client), client.version) }
    case .clientGetName:
      reply(client) { out in
        if client.name.isEmpty { out.writeNull(client.version) } else { out.writeBulk(client.name) }
      }
    case .clientSetName: setName(client, arguments)
    case .clientSetInfo: setLibrary(client, arguments)
    case .clientReply:
      // A command that is retried after a lost lease must keep the reply mode it was sent in.
      guard client.lease == nil || client.order.isSettled else { return .wait(.settle) }
      setReplyMode(client, arguments)
    case .clientNoEvict, .clientNoTouch:
      let isKnown = arguments.matches(2, "ON") || arguments.matches(2, "OFF")
      reply(client) { isKnown ? $0.writeSimple("OK") : $0.writeError("ERR syntax error") }
    case .clientCapa, .clientUnpause: reply(client) { $0.writeSimple("OK") }
    }
    return .done
  }

  func ping(_ client: Client, _ arguments: RequestArguments) {
    guard arguments.count <= 2 else {
      return reply(client) { $0.writeError(ErrorReply.arity("ping")) }
    }
    reply(client) { out in
      if let text = arguments.argument(1) { out.writeBulk(text) } else { out.writeSimple("PONG") }
    }
  }

  private func writeTime(_ out: inout [UInt8]) {
    let microseconds = host.wallClockMicroseconds()
    out.writeArrayHeader(2)
    out.writeBulk("\(microseconds / 1_000_000)")
    out.writeBulk("\(microseconds % 1_000_000)")
  }

  private func changeState(
    _ client: Client, _ command: LocalCommand, _ arguments: RequestArguments
  ) -> Taken {
    if command == .select { return select(client, arguments) }
    if command == .hello { return hello(client, arguments) }
    reset(client)
    return .done
  }

  func reset(_ client: Client) {
    abandonLease(of: client)
    client.pinned = Pinned()
    requirePassword(client)
    // A `SKIP` is for this command's own reply (`networking.c`, `resetClient`).
    if client.replyMode == .off { client.replyMode = .on }
    setDurability(client, configuration.durability)
    client.hasOwnDurability = false
    client.version = .two
    client.database = configuration.database
    client.link = nil
    client.name = []
    client.isWatcher = false
    reply(client) { $0.writeSimple("RESET") }
  }

  private func setName(_ client: Client, _ arguments: RequestArguments) {
    guard isName(arguments[2]) else { return reply(client) { $0.writeError(ErrorReply.badName) } }
    client.name = Array(arguments[2])
    reply(client) { $0.writeSimple("OK") }
  }

  private func setLibrary(_ client: Client, _ arguments: RequestArguments) {
    guard isName(arguments[3]) else {
      let field = String(decoding: arguments[2].prefix(16), as: UTF8.self)
      return reply(client) {
        $0.writeError("ERR \(field) cannot contain spaces, newlines or special characters.")
      }
    }
    if arguments.matches(2, "LIB-NAME") { client.libraryName = Array(arguments[3]) }
    if arguments.matches(2, "LIB-VER") { client.libraryVersion = Array(arguments[3]) }
    reply(client) { $0.writeSimple("OK") }
  }

  private func setReplyMode(_ client: Client, _ arguments: RequestArguments) {
    if arguments.matches(2, "ON") {
      client.replyMode = .on
      reply(client) { $0.writeSimple("OK") }
    } else if arguments.matches(2, "OFF") {
      client.replyMode = .off
    } else if arguments.matches(2, "SKIP") {
      if client.replyMode == .on { client.replyMode = .skipNext }
    } else {
      reply(client) { $0.writeError("ERR syntax error") }
    }
  }

  func select(_ client: Client, _ arguments: RequestArguments) -> Taken {
    if let error = selectError(arguments) {
      reply(client) { $0.writeError(error) }
      return .done
    }
    let database = Int(clamping: arguments.integer(1) ?? 0)
    let key = LinkGroupKey(database: database, version: client.version)
    guard links.isSelectable(key), links.group(key) != nil || hasRoomForGroup(isKnown: true) else {
      return askForDatabase(client, key)
    }
    if links.group(key) == nil { addGroup(key) }
    if client.database != database {
      client.database = database
      client.link = nil
    }
    client.pinned.rejected.select = nil
    reply(client) { $0.writeSimple("OK") }
    return .done
  }

  /// The error for a number that Redis refuses, however many databases it has (`db.c`,
  /// `selectCommand`).
  private func selectError(_ arguments: RequestArguments) -> String? {
    guard let database = arguments.integer(1) else {
      return "ERR value is not an integer or out of range"
    }
    guard Int32(exactly: database) != nil else {
      return "ERR value is out of range, value must between \(Int32.min) and \(Int32.max)"
    }
    return database < 0 ? "ERR DB index is out of range" : nil
  }

  /// Opens links for a database that no connection has selected yet, as only Redis knows whether it
  /// exists. The client waits for the outcome.
  private func askForDatabase(_ client: Client, _ key: LinkGroupKey) -> Taken {
    guard links.group(key) == nil, view.isServing else { return awaitMaster(client, for: key) }
    if !links.databases.mayAsk(key, now: now), let text = links.databases.refusal(of: key) {
      reply(client) { $0.writeError(text) }
      return .done
    }
    guard hasRoomForGroup() else {
      meter.overloaded()
      return reject(client, .overloaded, ErrorReply.tooManyDatabases)
    }
    addGroup(key)
    return awaitMaster(client, for: key)
  }

  /// Whether links for another database may be opened. If there are too many, unused ones are
  /// closed. For databases that nobody has selected yet that is done only now and then: a client
  /// that goes through all numbers must not open many.
  private func hasRoomForGroup(isKnown: Bool = false) -> Bool {
    if links.groupCount >= configuration.groupsMax,
      isKnown || now - links.groupsCheckedMilliseconds >= Databases.retryMilliseconds
    {
      closeIdleGroups()
    }
    return links.groupCount < configuration.groupsMax
  }

  /// An app's own `WAIT`: how many replicas have the client's writes.
  private func takeWait(_ client: Client, _ arguments: RequestArguments) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    guard let asked = arguments.integer(1) else {
      reply(client) { $0.writeError("ERR value is not an integer or out of range") }
      return .done
    }
    guard let timeout = arguments.integer(2), timeout >= 0 else {
      let isNegative = arguments.integer(2) != nil
      reply(client) {
        $0.writeError(
          isNegative
            ? "ERR timeout is negative" : "ERR timeout is not an integer or out of range")
      }
      return .done
    }
    guard view.isServing else { return awaitMaster(client) }
    // What another master acknowledged says nothing about this one's replicas.
    guard client.writeGeneration == view.generation || client.writeGeneration == 0 else {
      reply(client) { $0.writeInteger(0) }
      return .done
    }
    let isSilent = consumeReplyMode(client)
    // A year is as good as any longer time, and does not overflow.
    let limit = timeout == 0 ? configuration.waitMilliseconds : min(timeout, 31_536_000_000)
    budget.charge(client, 0)
    held.append(
      HeldReply(
        due: DueReply(
          client: client.id, position: client.order.issue(), kind: .client, isSilent: isSilent,
          releasedBytes: 0),
        purpose: .wait, command: [], reply: [], generation: view.generation,
        arrivedMilliseconds: now,
        replicas: .count(Int(min(max(0, asked), Int64(Int32.max)))),
        deadlineMilliseconds: now + limit, isWait: true))
    askReplicas()
    return .doneBefore(.settle)
  }

  /// `HOLDFAST.DURABILITY [ASYNC | REPLICATED [REPLICAS ALL|n] [TIMEOUT ms]]`, for this connection.
  private func takeDurability(_ client: Client, _ arguments: RequestArguments) {
    if arguments.count > 1 {
      guard let wanted = durability(arguments) else {
        return reply(client) {
          $0.writeError(
            "ERR syntax: HOLDFAST.DURABILITY ASYNC, or HOLDFAST.DURABILITY REPLICATED "
              + "[REPLICAS ALL|n] [TIMEOUT milliseconds]")
        }
      }
      setDurability(client, wanted)
      client.hasOwnDurability = true
    }
    let text = client.durability.text
    reply(client) { $0.writeBulk(text) }
  }

  func durability(_ arguments: RequestArguments) -> Durability? {
    if arguments.matches(1, "ASYNC") { return arguments.count == 2 ? .async : nil }
    guard arguments.matches(1, "REPLICATED") else { return nil }
    var replicas = Durability.Replicas.all
    var timeout: Int64 = 1_000
    if case .replicated(let usual, let usualTimeout) = configuration.durability {
      replicas = usual
      timeout = usualTimeout
    }
    var index = 2
    while index + 1 < arguments.count {
      if arguments.matches(index, "REPLICAS"), arguments.matches(index + 1, "ALL") {
        replicas = .all
      } else if arguments.matches(index, "REPLICAS"), let count = arguments.integer(index + 1),
        (1...1_000).contains(count)
      {
        replicas = .count(Int(count))
      } else if arguments.matches(index, "TIMEOUT"), let given = arguments.integer(index + 1),
        (1...600_000).contains(given)
      {
        timeout = given
      } else {
        return nil
      }
      index += 2
    }
    return index == arguments.count ? .replicated(replicas, timeoutMilliseconds: timeout) : nil
  }

  private func takeKeys(_ client: Client, _ pattern: UnsafeRawBufferPointer) -> Taken {
    guard client.order.isSettled else { return .wait(.settle) }
    guard let link = sharedLink(of: client), link.isReady, view.isServing else {
      return awaitMaster(client)
    }
    let isSilent = consumeReplyMode(client)
    let scan = KeysScan(
      position: client.order.issue(), pattern: Array(pattern), isSilent: isSilent)
    client.keysScan = scan
    sendScan(client, scan, cursor: "0", on: link)
    return .doneBefore(.reply)
  }

  /// So many names are answered in one piece: nobody else is served meanwhile.
  static let namesMax = 10_000

  /// Answers an error where a command has too many names.
  func refusesNames(_ client: Client, _ arguments: RequestArguments) -> Bool {
    guard arguments.count - 1 > Self.namesMax else { return false }
    reply(client) {
      $0.writeError("ERR too many names; send at most \(Self.namesMax) per command")
    }
    return true
  }

  private func describeCommands(
    _ client: Client, _ command: LocalCommand, _ arguments: RequestArguments
  ) {
    if refusesNames(client, arguments) { return }
    let version = client.version
    let tops = table.tops
    reply(client) { out in
      if command == .commandCount {
        out.writeInteger(Int64(tops.count))
      } else if command == .commandList {
        out.writeArrayHeader(tops.count)
        for spec in tops { out.writeBulk(spec.name.lowercased()) }
      } else if command == .commandInfo && arguments.count > 2 {
        out.writeArrayHeader(arguments.count - 2)
        for index in 2..<arguments.count {
          let found = self.table.find(name: arguments[index], subcommand: nil)
          if let found {
            self.write(self.table[found], &out)
          } else {
            out.writeNull(version)
          }
        }
      } else {
        out.writeArrayHeader(tops.count)
        for spec in tops { self.write(spec, &out) }
      }
    }
  }

  func write(_ spec: CommandSpec, _ out: inout [UInt8]) {
    // Clients parse the entry by the server's version. Redis 7 added the last three fields.
    let laterFields = redisVersion.hasPrefix("6.") ? 0 : 3
    out.writeArrayHeader(7 + laterFields)
    out.writeBulk(spec.name.lowercased())
    out.writeInteger(Int64(spec.arity))
    out.writeArrayHeader(1)
    out.writeSimple(spec.isWrite ? "write" : "readonly")
    out.writeInteger(Int64(spec.keys.first))
    out.writeInteger(Int64(spec.keys.last))
    out.writeInteger(Int64(spec.keys.step))
    out.writeArrayHeader(1)
    out.writeSimple(spec.isWrite ? "@write" : "@read")
    for _ in 0..<laterFields { out.writeArrayHeader(0) }
  }

  /// `HOLDFAST.FAILOVERS [count]`: the last failovers and outages, the newest first.
  private func describeFailovers(_ client: Client, _ arguments: RequestArguments) {
    var count = FailoverReports.reportsMax
    if arguments.count > 1 {
      guard arguments.count == 2, let asked = arguments.integer(1), asked >= 0 else {
        return reply(client) { $0.writeError("ERR syntax: HOLDFAST.FAILOVERS [count]") }
      }
      count = Int(min(asked, Int64(count)))
    }
    let version = client.version
    reply(client) { $0.write(.array(host.reports.values(last: count)), version) }
  }
}
