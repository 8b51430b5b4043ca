// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// Enforces `access.rules`, `access.adminGroup` and the list of forbidden commands.
struct AccessControl: WorkerComponent {
  let context: WorkerContext

  func refuseForbidden(_ client: Client, _ index: CommandIndex, _ arguments: RequestArguments) {
    let name = reader.displayName(index)
    context.meter.refusedCommand()
    context.note(
      .accessRefused(
        rule: "commands.allow", uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0,
        what: name
      ), about: "commands.allow \(name)")
    context.reply(client) { $0.writeError(reader.refusal(of: index, arguments, configuration)) }
  }

  /// Returns the error if the rule forbids the command.
  func accessRefusal(
    _ client: Client, _ rule: AccessPolicy.Rule, _ index: CommandIndex?,
    _ arguments: RequestArguments
  ) -> String? {
    let name = index.map { table[$0].name } ?? "an unknown command"
    let isNamed = index != nil && rule.commands.contains(name)
    guard let kind = accessKind(index, arguments) else {
      return selectRefusal(client, rule, index, arguments)
    }
    // An administrator must always be able to fix the rules.
    let mayAlways =
      kind == .admin && configuration.access.map { isAdministrator(client, $0) } ?? true
    guard isNamed || mayAlways || rule.kinds.contains(kind) else {
      return noteAccessRefused(client, rule, name)
    }
    switch kind {
    case .session:
      let command = sessionCommand(index)
      if let refusal = namespaceRefusal(client, rule, command, arguments) { return refusal }
      guard let command, command.keyPlace != nil else { return nil }
      // A logout deletes attached keys, and an import deletes its source key. A client may not name
      // a key that it is not allowed to delete.
      let needed: Set<AccessPolicy.Kind> = command.revealsKey ? [.read, .write] : [.write]
      guard isNamed || rule.kinds.isSuperset(of: needed) else {
        return noteAccessRefused(client, rule, name)
      }
    case .admin: return nil
    case .read, .write: break
    }
    guard rule.databases.isEmpty || rule.databases.contains(client.database) else {
      return noteAccessRefused(client, rule, "\(name) in database \(client.database)")
    }
    guard rule.databases.isEmpty || reachesOnly(rule.databases, name, arguments) else {
      return noteAccessRefused(client, rule, "\(name) on another database")
    }
    guard rule.keyPrefixes.isEmpty || areKeysAllowed(rule, index, arguments, isNamed: isNamed)
    else { return noteAccessRefused(client, rule, index == nil ? name : "\(name) on that key") }
    return nil
  }

  /// Whether a command touches only these databases and the selected one. Scripts are not
  /// inspected.
  private func reachesOnly(_ databases: Set<Int>, _ name: String, _ arguments: RequestArguments)
    -> Bool
  {
    func isAmong(_ index: Int) -> Bool {
      arguments.integer(index).map { databases.contains(Int(clamping: $0)) } ?? false
    }
    switch name {
    case "MOVE": return isAmong(2)
    case "COPY":
      return (3..<max(3, arguments.count)).allSatisfy {
        !arguments.matches($0, "DB") || isAmong($0 + 1)
      }
    case "SWAPDB": return isAmong(1) && isAmong(2)
    case "FLUSHALL", "MONITOR": return false
    default: return true
    }
  }

  /// Returns nil for a command that affects only the connection.
  private func accessKind(_ index: CommandIndex?, _ arguments: RequestArguments) -> AccessPolicy
    .Kind?
  {
    guard let index else { return .write }
    let facts = table.facts(index)
    switch reader.route(of: index, facts, arguments, configuration) {
    case .session: return .session
    case .local(let command):
      switch command {
      case .console, .holdfastFailovers, .holdfastLocks: return .admin
      case .keys: return .read
      case .ping, .echo, .quit, .hello, .auth, .select, .reset, .time, .role, .info, .command,
        .commandCount, .commandInfo, .commandList, .clientID, .clientInfo, .clientGetName,
        .clientSetName, .clientSetInfo, .clientReply, .clientCapa, .clientNoEvict, .clientNoTouch,
        .clientUnpause, .clientList, .configGet, .noCluster, .unknownSubcommand, .wait, .waitAOF,
        .holdfastPing, .holdfastDurability:
        return nil
      }
    case .pinned(.transaction), .pinnedOnly: return nil
    case .pinned(.subscription) where OwnChannel.subscribesToRevocations(arguments): return .session
    case .pass, .pinned, .refused, .forbidden:
      // A command that the settings had to allow is dangerous even if it writes no keys.
      if case .refused = facts.route { return .write }
      return facts.isWrite ? .write : .read
    }
  }

  private func selectRefusal(
    _ client: Client, _ rule: AccessPolicy.Rule, _ index: CommandIndex?,
    _ arguments: RequestArguments
  ) -> String? {
    guard !rule.databases.isEmpty, let index, table[index].name == "SELECT",
      let database = arguments.integer(1), !rule.databases.contains(Int(clamping: database))
    else { return nil }
    return noteAccessRefused(client, rule, "database \(database)")
  }

  private func sessionCommand(_ index: CommandIndex?) -> SessionCommand? {
    guard let index, case .session(let kind) = table.facts(index).route else { return nil }
    return .of(kind)
  }

  /// Whether every key has one of the rule's prefixes. A command without keys may scan all keys, so
  /// the rule must name it. An unknown command's keys cannot be determined.
  private func areKeysAllowed(
    _ rule: AccessPolicy.Rule, _ index: CommandIndex?, _ arguments: RequestArguments, isNamed: Bool
  ) -> Bool {
    guard let index, table.understandsKeys(of: index, arguments: arguments) else { return false }
    if let place = sessionCommand(index)?.keyPlace {
      let command = SessionRequest.unwrap(arguments)?.command ?? arguments
      return command.argument(place).map { key in
        rule.keyPrefixes.contains { key.starts(with: $0) }
      } ?? true
    }
    // In `STRALGO LCS KEYS a b`, the keys can be anywhere among the options.
    guard table[index].name != "STRALGO" else { return false }
    var count = 0
    var areAllowed = true
    func check(_ key: some Collection<UInt8>) {
      count += 1
      areAllowed = areAllowed && rule.keyPrefixes.contains { key.starts(with: $0) }
    }
    table.forEachKey(of: index, arguments: arguments) { check($0) }
    table.forEachKeyPattern(of: index, arguments: arguments) { check($0) }
    return areAllowed && (count > 0 || isNamed)
  }

  func noteAccessRefused(_ client: Client, _ rule: AccessPolicy.Rule, _ what: String) -> String {
    context.meter.denied()
    context.note(
      .accessRefused(
        rule: rule.text, uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0, what: what),
      about: rule.text)
    return "\(ErrorWord.denied) \(what): not allowed by the rule \"\(rule.text)\" in access.rules"
  }

  /// Asks the kernel for the client's groups only if they decide the result.
  func isAdministrator(_ client: Client, _ policy: AccessPolicy) -> Bool {
    policy.isAdministrator(client.peer, groups: client.peer?.groups ?? [])
      || policy.isAdministrator(client.peer, groups: context.host.groupsOf(client.id))
  }

  /// Replies with an error and returns false if the client is not an administrator.
  func mayAdminister(_ client: Client, _ arguments: RequestArguments) -> Bool {
    guard let policy = configuration.access else { return true }
    if isAdministrator(client, policy) { return true }
    context.meter.denied()
    context.note(
      .accessRefused(
        rule: "access.adminGroup", uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0,
        what: "administration"), about: "access.adminGroup")
    context.reply(client) {
      $0.writeError(
        "\(ErrorWord.denied) this command is restricted to root, the user that runs holdfastd, "
          + "and members of access.adminGroup")
    }
    return false
  }

  func mayLogOut(_ client: Client, _ arguments: RequestArguments) -> Bool {
    !isAboutEverybody(arguments) || mayAdminister(client, arguments)
  }

  func isAboutEverybody(_ arguments: RequestArguments) -> Bool {
    arguments.argument(1)?.elementsEqual(SessionCommand.everybody.utf8) ?? false
  }

  /// `SESSION.SWEEP` can change keys that are not sessions, and with a pattern its counts reveal
  /// keys that the client may not see. Only a plain dry run is open to everyone.
  func maySweep(_ client: Client, _ arguments: RequestArguments) -> Bool {
    let words = 1..<max(1, arguments.count)
    let isHarmless =
      words.contains { arguments.matches($0, "DRYRUN") }
      && !words.contains { arguments.matches($0, "PATTERN") || arguments.matches($0, "DB") }
    return isHarmless || mayAdminister(client, arguments)
  }

  /// Whether a client may send this command without the password. Operators are identified by their
  /// Unix user, because they may not have the password during an incident.
  func isOpenToOperators(_ client: Client, _ command: LocalCommand) -> Bool {
    // Health checks run as any user.
    if command == .holdfastPing { return client.listenerKind == .socket }
    let commands: [LocalCommand] = [.console, .holdfastFailovers, .holdfastLocks, .clientList]
    return commands.contains(command)
      && configuration.access.map { isAdministrator(client, $0) } ?? false
  }
}
