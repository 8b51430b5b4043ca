// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP
import Sessions

/// Handles the commands that the daemon answers itself.
struct LocalCommands: WorkerComponent {
  let context: WorkerContext
  let admission: Admission
  let authenticator: Authenticator
  let inspector: Inspector

  private var access: AccessControl { AccessControl(context: context) }
  private var hostCommands: HostCommands { HostCommands(context: context) }
  private var info: InfoCommands { InfoCommands(context: context, inspector: inspector) }

  func handle(_ client: Client, _ command: LocalCommand, _ arguments: RequestArguments)
    -> Disposition
  {
    switch command {
    case .ping: ping(client, arguments)
    case .echo: context.reply(client) { $0.writeBulk(arguments[1]) }
    case .quit:
      context.reply(client) { $0.writeSimple("OK") }
      context.finish(client)
    case .hello, .select, .reset:
      guard client.order.isSettled else { return .wait(.settle) }
      // The client would leave its shared link before that has killed a stale connection.
      guard !route(client).mayStillExecute(client) else { return route(client).awaitMaster(client) }
      return changeState(client, command, arguments)
    case .auth: return authenticator.authenticate(client, arguments)
    case .time: context.reply(client) { self.writeTime(&$0) }
    case .role:
      context.reply(client) {
        $0.writeArrayHeader(3)
        $0.writeBulk("master")
        $0.writeInteger(0)
        $0.writeArrayHeader(0)
      }
    case .info: return info.handleInfo(client, arguments)
    case .noCluster:
      context.reply(client) { $0.writeError("ERR This instance has cluster support disabled") }
    case .unknownSubcommand: context.reply(client) { $0 += ErrorReply.unknownSubcommand(arguments) }
    case .keys: return route(client).keysScanner.handleKeys(client, arguments[1])
    case .configGet: return info.handleConfigGet(client, arguments)
    case .wait: return handleWait(client, arguments)
    case .waitAOF:
      context.reply(client) {
        $0.writeError(
          "\(ErrorWord.denied) WAITAOF is not supported; use WAIT or HOLDFAST.DURABILITY REPLICATED"
        )
      }
    case .holdfastLocks:
      return access.mayAdminister(client, arguments)
        ? hostCommands.handleLock(client, arguments.copied) : .done
    case .clientList: return hostCommands.handleClientList(client, arguments)
    case .console:
      return access.mayAdminister(client, arguments)
        ? hostCommands.handleConsole(client, arguments) : .done
    case .holdfastDurability: handleDurability(client, arguments)
    case .holdfastFailovers:
      if access.mayAdminister(client, arguments) { describeFailovers(client, arguments) }
    case .holdfastPing:
      let state = inspector.isUsable(inspector.hostStatistics) ? "READY" : "WAITING"
      context.reply(client) { $0.writeSimple(state) }
    case .command, .commandCount, .commandInfo, .commandList:
      describeCommands(client, command, arguments)
    case .clientID: context.reply(client) { $0.writeInteger(client.number) }
    case .clientInfo:
      context.reply(client) { $0.writeVerbatim(inspector.clientLine(client), client.version) }
    case .clientGetName:
      context.reply(client) { out in
        if client.name.isEmpty { out.writeNull(client.version) } else { out.writeBulk(client.name) }
      }
    case .clientSetName: setName(client, arguments)
    case .clientSetInfo: setLibrary(client, arguments)
    case .clientReply:
      // A command that is retried after a lost link must keep the reply mode it was sent in.
      guard client.dedicatedLink == nil || client.order.isSettled else { return .wait(.settle) }
      setReplyMode(client, arguments)
    case .clientNoEvict, .clientNoTouch:
      let isKnown = arguments.matches(2, "ON") || arguments.matches(2, "OFF")
      context.reply(client) { isKnown ? $0.writeSimple("OK") : $0.writeError("ERR syntax error") }
    case .clientCapa, .clientUnpause: context.reply(client) { $0.writeSimple("OK") }
    }
    return .done
  }

  private func ping(_ client: Client, _ arguments: RequestArguments) {
    guard arguments.count <= 2 else {
      return context.reply(client) { $0.writeError(ErrorReply.arity("ping")) }
    }
    context.reply(client) { out in
      if let text = arguments.argument(1) { out.writeBulk(text) } else { out.writeSimple("PONG") }
    }
  }

  private func writeTime(_ out: inout [UInt8]) {
    let microseconds = context.host.wallClockMicroseconds()
    out.writeArrayHeader(2)
    out.writeBulk("\(microseconds / 1_000_000)")
    out.writeBulk("\(microseconds % 1_000_000)")
  }

  private func changeState(_ client: Client, _ command: LocalCommand, _ arguments: RequestArguments)
    -> Disposition
  {
    if command == .select { return select(client, arguments) }
    if command == .hello { return authenticator.hello(client, arguments) }
    reset(client)
    return .done
  }

  private func reset(_ client: Client) {
    route(client).dedicatedLinks.abandon(of: client)
    client.pinned = Pinned()
    admission.requirePassword(client)
    // A `SKIP` applies to this command's own reply (`networking.c`, `resetClient`).
    if client.replyMode == .off { client.replyMode = .on }
    route(client).setDurability(client, configuration.durability)
    client.hasOwnDurability = false
    client.version = .two
    client.database = configuration.database
    client.upstream.unbindLink(of: client)
    client.name = []
    client.isWatcher = false
    context.reply(client) { $0.writeSimple("RESET") }
  }

  private func setName(_ client: Client, _ arguments: RequestArguments) {
    guard Client.isValidName(arguments[2]) else {
      return context.reply(client) { $0.writeError(ErrorReply.badName) }
    }
    client.name = Array(arguments[2])
    context.reply(client) { $0.writeSimple("OK") }
  }

  private func setLibrary(_ client: Client, _ arguments: RequestArguments) {
    guard Client.isValidName(arguments[3]) else {
      let field = String(decoding: arguments[2].prefix(16), as: UTF8.self)
      return context.reply(client) {
        $0.writeError("ERR \(field) cannot contain spaces, newlines or special characters.")
      }
    }
    if arguments.matches(2, "LIB-NAME") { client.libraryName = Array(arguments[3]) }
    if arguments.matches(2, "LIB-VER") { client.libraryVersion = Array(arguments[3]) }
    context.reply(client) { $0.writeSimple("OK") }
  }

  private func setReplyMode(_ client: Client, _ arguments: RequestArguments) {
    if arguments.matches(2, "ON") {
      client.replyMode = .on
      context.reply(client) { $0.writeSimple("OK") }
    } else if arguments.matches(2, "OFF") {
      client.replyMode = .off
    } else if arguments.matches(2, "SKIP") {
      if client.replyMode == .on { client.replyMode = .skipNext }
    } else {
      context.reply(client) { $0.writeError("ERR syntax error") }
    }
  }

  private func select(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    let upstream = route(client)
    if let error = selectError(arguments) {
      context.reply(client) { $0.writeError(error) }
      return .done
    }
    let database = Int(clamping: arguments.integer(1) ?? 0)
    let key = LinkGroupKey(database: database, version: client.version)
    guard upstream.pool.isSelectable(key),
      upstream.pool.group(key) != nil || upstream.hasRoomForGroup(isKnown: true)
    else { return askForDatabase(client, key) }
    if upstream.pool.group(key) == nil { upstream.addGroup(key) }
    if client.database != database {
      client.database = database
      client.upstream.unbindLink(of: client)
    }
    client.pinned.rejected.select = nil
    context.reply(client) { $0.writeSimple("OK") }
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

  /// Opens links for a database that has not been selected before, because only Redis knows whether
  /// it exists. The client waits for the result.
  private func askForDatabase(_ client: Client, _ key: LinkGroupKey) -> Disposition {
    let upstream = route(client)
    guard upstream.pool.group(key) == nil, upstream.view.isServing else {
      return upstream.awaitMaster(client, for: key)
    }
    if !upstream.pool.databases.mayAsk(key, now: now),
      let text = upstream.pool.databases.refusal(of: key)
    {
      context.reply(client) { $0.writeError(text) }
      return .done
    }
    guard upstream.hasRoomForGroup() else {
      upstream.meter.overloaded()
      return context.reject(client, .overloaded, ErrorReply.tooManyDatabases)
    }
    upstream.addGroup(key)
    return upstream.awaitMaster(client, for: key)
  }

  /// An app's own `WAIT`: how many replicas have the client's writes.
  private func handleWait(_ client: Client, _ arguments: RequestArguments) -> Disposition {
    let upstream = route(client)
    guard client.order.isSettled else { return .wait(.settle) }
    guard let asked = arguments.integer(1) else {
      context.reply(client) { $0.writeError("ERR value is not an integer or out of range") }
      return .done
    }
    guard let timeout = arguments.integer(2), timeout >= 0 else {
      let isNegative = arguments.integer(2) != nil
      context.reply(client) {
        $0.writeError(
          isNegative ? "ERR timeout is negative" : "ERR timeout is not an integer or out of range")
      }
      return .done
    }
    guard upstream.view.isServing else { return upstream.awaitMaster(client) }
    // This master's replicas say nothing about writes that another master acknowledged.
    guard client.writeGeneration == upstream.view.generation || client.writeGeneration == 0 else {
      context.reply(client) { $0.writeInteger(0) }
      return .done
    }
    let isSilent = context.consumeReplyMode(client)
    // Capped at a year to avoid overflow.
    let limit = timeout == 0 ? configuration.waitMilliseconds : min(timeout, 31_536_000_000)
    let due = DueReply(
      client: client.id, position: client.order.issue(), kind: .client, isSilent: isSilent,
      releasedBytes: 0)
    let count = Int(min(max(0, asked), Int64(Int32.max)))
    upstream.awaitReplicas(.count(count), for: .wait, client, due, timeout: Milliseconds(limit))
    return .doneBefore(.settle)
  }

  /// `HOLDFAST.DURABILITY [ASYNC | REPLICATED [REPLICAS ALL|IN-SYNC|n] [TIMEOUT ms]]`.
  private func handleDurability(_ client: Client, _ arguments: RequestArguments) {
    if arguments.count > 1 {
      guard let wanted = parseDurability(arguments) else {
        return context.reply(client) {
          $0.writeError(
            "ERR syntax: HOLDFAST.DURABILITY ASYNC, or HOLDFAST.DURABILITY REPLICATED "
              + "[REPLICAS ALL|IN-SYNC|n] [TIMEOUT milliseconds]")
        }
      }
      guard !wanted.isInSync || configuration.knowsReplicas else {
        return context.reply(client) {
          $0.writeError("ERR REPLICAS IN-SYNC requires Sentinel or a cluster; use ALL or a number")
        }
      }
      route(client).setDurability(client, wanted)
      client.hasOwnDurability = true
    }
    let text = client.durability.text
    context.reply(client) { $0.writeBulk(text) }
  }

  private func parseDurability(_ arguments: RequestArguments) -> Durability? {
    if arguments.matches(1, "ASYNC") { return arguments.count == 2 ? .async : nil }
    guard arguments.matches(1, "REPLICATED") else { return nil }
    var replicas = ReplicaChoice.all
    var timeout: Int64 = 1_000
    if case .replicated(let usual, let usualTimeout) = configuration.durability {
      // A connection that asks for replication wants an error if that fails.
      replicas = usual == .connected ? .all : usual
      timeout = usualTimeout
    }
    var index = 2
    while index + 1 < arguments.count {
      if arguments.matches(index, "REPLICAS"), arguments.matches(index + 1, "ALL") {
        replicas = .all
      } else if arguments.matches(index, "REPLICAS"), arguments.matches(index + 1, "IN-SYNC") {
        replicas = .inSync
      } else if arguments.matches(index, "REPLICAS"), arguments.matches(index + 1, "CONNECTED"),
        !configuration.knowsReplicas
      {
        replicas = .connected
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

  private func describeCommands(
    _ client: Client, _ command: LocalCommand, _ arguments: RequestArguments
  ) {
    if context.refusesNames(client, arguments) { return }
    let version = client.version
    let tops = table.tops
    context.reply(client) { out in
      if command == .commandCount {
        out.writeInteger(Int64(tops.count))
      } else if command == .commandList {
        out.writeArrayHeader(tops.count)
        for spec in tops { out.writeBulk(spec.name.lowercased()) }
      } else if command == .commandInfo && arguments.count > 2 {
        out.writeArrayHeader(arguments.count - 2)
        for index in 2..<arguments.count {
          let found = table.find(name: arguments[index], subcommand: nil)
          if let found {
            self.writeCommandInfo(table[found], for: client, &out)
          } else {
            out.writeNull(version)
          }
        }
      } else {
        out.writeArrayHeader(tops.count)
        for spec in tops { self.writeCommandInfo(spec, for: client, &out) }
      }
    }
  }

  private func writeCommandInfo(_ spec: CommandSpec, for client: Client, _ out: inout [UInt8]) {
    // Clients parse the entry by the server's version. Redis 7 added the last three fields.
    let laterFields = route(client).redisVersion.hasPrefix("6.") ? 0 : 3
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

  /// `HOLDFAST.FAILOVERS [count]`: the last failovers and outages, newest first.
  private func describeFailovers(_ client: Client, _ arguments: RequestArguments) {
    var count = FailoverReports.reportsMax
    if arguments.count > 1 {
      guard arguments.count == 2, let asked = arguments.integer(1), asked >= 0 else {
        return context.reply(client) { $0.writeError("ERR syntax: HOLDFAST.FAILOVERS [count]") }
      }
      count = Int(min(asked, Int64(count)))
    }
    let version = client.version
    context.reply(client) { $0.write(.array(context.host.reports.values(last: count)), version) }
  }
}
