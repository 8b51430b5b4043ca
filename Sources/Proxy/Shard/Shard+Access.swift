// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

// Who may send a command, and what is told to those who may not.
extension Shard {
  /// Answers a command that nobody may send with these settings.
  func refuse(_ client: Client, _ index: CommandIndex, _ arguments: RequestArguments) {
    let name = reader.displayName(index)
    meter.refusedCommand()
    note(
      .accessRefused(
        rule: "commands.open", uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0,
        what: name), about: "commands.open \(name)")
    reply(client) { $0.writeError(reader.refusal(of: index, arguments, configuration)) }
  }

  func hasFittingArity(_ index: CommandIndex, _ arguments: RequestArguments) -> Bool {
    let arity = Int(table.facts(index).arity)
    return arity >= 0 ? arguments.count == arity : arguments.count >= -arity
  }

  /// Whether a command has as many arguments as it needs; if not, its client is told so.
  func hasArity(
    _ client: Client, _ index: CommandIndex, _ arguments: RequestArguments
  ) -> Bool {
    if hasFittingArity(index, arguments) { return true }
    reply(client) { $0.writeError(ErrorReply.arity(self.table[index].name)) }
    return false
  }

  /// Whether a fence holds back a command that needs a connection of its own. A transaction that
  /// begins before a promotion could only fail: it begins afterwards.
  func mayWrite(_ reason: PinReason, _ facts: CommandFacts) -> Bool {
    switch reason {
    case .transaction, .watch: true
    case .blocking: facts.isWrite
    case .subscription, .tracking, .interrupt: false
    }
  }

  /// Answers an unknown command that begins with one of the daemon's own names.
  func answerUnknownOwn(_ client: Client, _ arguments: RequestArguments) -> Taken {
    client.pinned.refusedOne()
    reply(client) { $0.writeError(ErrorReply.unknownOwn(arguments)) }
    return .done
  }

  // MARK: Access rules

  /// Why a client may not run a command; nil: it may.
  func accessRefusal(
    _ client: Client, _ rule: AccessPolicy.Rule, _ index: CommandIndex?,
    _ arguments: RequestArguments
  ) -> String? {
    let name = index.map { table[$0].name } ?? "an unknown command"
    let isNamed = index != nil && rule.commands.contains(name)
    guard let kind = accessKind(index, arguments) else {
      return selectRefusal(client, rule, index, arguments)
    }
    // Whoever administers the daemon must be able to mend the rules.
    let mayAlways =
      kind == .admin && configuration.access.map { isAdministrator(client, $0) } ?? true
    guard isNamed || mayAlways || rule.kinds.contains(kind) else {
      return noteAccessRefused(client, rule, name)
    }
    switch kind {
    case .session:
      guard let command = sessionCommand(index), command.keyPlace != nil else { return nil }
      // A logout deletes attached keys, and an import its own: a client that may not delete a key
      // may not name it.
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
    else {
      return noteAccessRefused(client, rule, index == nil ? name : "\(name) on that key")
    }
    return nil
  }

  /// Whether a command touches no databases but these and the selected one. What a script does
  /// cannot be seen.
  private func reachesOnly(
    _ databases: Set<Int>, _ name: String, _ arguments: RequestArguments
  ) -> Bool {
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

  /// The kind of a command for access rules; nil: it is about the connection alone.
  private func accessKind(
    _ index: CommandIndex?, _ arguments: RequestArguments
  ) -> AccessPolicy.Kind? {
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
    case .pass, .pinned, .refused, .forbidden:
      // What the settings have opened is dangerous, whether it writes keys or not.
      if case .refused = facts.route { return .write }
      return facts.isWrite ? .write : .read
    }
  }

  private func selectRefusal(
    _ client: Client, _ rule: AccessPolicy.Rule, _ index: CommandIndex?,
    _ arguments: RequestArguments
  ) -> String? {
    guard !rule.databases.isEmpty, let index, table[index].name == "SELECT",
      let database = arguments.integer(1),
      !rule.databases.contains(Int(clamping: database))
    else { return nil }
    return noteAccessRefused(client, rule, "database \(database)")
  }

  private func sessionCommand(_ index: CommandIndex?) -> SessionCommand? {
    guard let index, case .session(let kind) = table.facts(index).route else { return nil }
    return .of(kind)
  }

  /// Whether all keys that the arguments name have one of a rule's prefixes. A command that names
  /// no key may look at all keys: the rule must name that command. Nobody knows the keys of an
  /// unknown command.
  private func areKeysAllowed(
    _ rule: AccessPolicy.Rule, _ index: CommandIndex?, _ arguments: RequestArguments, isNamed: Bool
  ) -> Bool {
    guard let index, table.understandsKeys(of: index, arguments: arguments) else { return false }
    if let place = sessionCommand(index)?.keyPlace {
      return arguments.argument(place).map { key in
        rule.keyPrefixes.contains { key.starts(with: $0) }
      } ?? true
    }
    // `STRALGO LCS KEYS a b`: the keys stand anywhere among the options.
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
    meter.denied()
    note(
      .accessRefused(
        rule: rule.text, uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0, what: what),
      about: rule.text)
    return
      "\(ErrorWord.denied) \(what): not allowed by the rule \"\(rule.text)\" in access.rules"
  }

  /// Whether a client may administer. The kernel is asked for its groups only where they decide.
  func isAdministrator(_ client: Client, _ policy: AccessPolicy) -> Bool {
    policy.isAdministrator(client.peer, groups: client.peer?.groups ?? [])
      || policy.isAdministrator(client.peer, groups: host.groupsOf(client.id))
  }

  /// Whether a client may administer; if not, it is told so.
  func mayAdminister(_ client: Client, _ arguments: RequestArguments) -> Bool {
    guard let policy = configuration.access else { return true }
    if isAdministrator(client, policy) { return true }
    meter.denied()
    note(
      .accessRefused(
        rule: "access.adminGroup", uid: client.peer?.uid ?? .max, pid: client.peer?.pid ?? 0,
        what: "administration"), about: "access.adminGroup")
    reply(client) {
      $0.writeError(
        "\(ErrorWord.denied) this command is restricted to root, the user that runs holdfastd, "
          + "and members of access.adminGroup"
      )
    }
    return false
  }

  /// Whether a client may send `SESSION.LOGOUTALL`, which may be about all users.
  func mayLogOut(_ client: Client, _ arguments: RequestArguments) -> Bool {
    !isAboutEverybody(arguments) || mayAdminister(client, arguments)
  }

  /// Whether the first argument of `SESSION.LOGOUTALL` stands for all users.
  func isAboutEverybody(_ arguments: RequestArguments) -> Bool {
    arguments.argument(1)?.elementsEqual(SessionCommand.everybody.utf8) ?? false
  }

  /// Whether a client may send `SESSION.SWEEP`, which may change keys that are no sessions. By a
  /// pattern, what it counts tells of keys that the client may not see.
  func maySweep(_ client: Client, _ arguments: RequestArguments) -> Bool {
    let words = 1..<max(1, arguments.count)
    let isHarmless =
      words.contains { arguments.matches($0, "DRYRUN") }
      && !words.contains { arguments.matches($0, "PATTERN") || arguments.matches($0, "DB") }
    return isHarmless || mayAdminister(client, arguments)
  }
}
