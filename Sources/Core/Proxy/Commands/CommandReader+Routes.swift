// SPDX-License-Identifier: Apache-2.0
import RESP

// Routing that depends on a command's arguments and on the settings.
extension CommandReader {
  @inline(__always)
  func route(
    of index: CommandIndex, _ facts: CommandFacts, _ arguments: RequestArguments,
    _ settings: ProxyConfiguration
  ) -> Route {
    let route =
      facts.isRoutedByArguments ? table.route(of: index, arguments: arguments) : facts.route
    switch route {
    case .refused where isOpened(index, settings) || isKeyspaceEvents(index, arguments, settings):
      return table.openedRoute(of: index, arguments: arguments)
    case .local(let command) where isRedisOwn(command, index, arguments, settings): return .pass
    case .pass, .local, .session, .pinned, .pinnedOnly, .refused, .forbidden: return route
    }
  }

  /// Returns how the reply to a forwarded command must be handled.
  @inline(__always)
  func kind(
    of index: CommandIndex, _ arguments: RequestArguments, _ settings: ProxyConfiguration
  ) -> EntryKind {
    // The cheap check comes first, because this runs for every command.
    guard arguments.count == 3 || arguments.count == 4 else { return .client }
    if index == scriptLoad { return .scriptLoad }
    return index == configSet && isKeyspaceEvents(index, arguments, settings) ? .configSet : .client
  }

  func refusal(
    of index: CommandIndex, _ arguments: RequestArguments, _ settings: ProxyConfiguration
  ) -> String {
    switch route(of: index, table.facts(index), arguments, settings) {
    case .forbidden(let reason): ErrorReply.forbidden(displayName(index), reason)
    case .refused(let alternative):
      if index == configSet, arguments.matches(2, "NOTIFY-KEYSPACE-EVENTS") {
        ErrorReply.keyspaceEventsRefused
      } else if settings.cluster != nil,
        case .pinned = table.openedRoute(of: index, arguments: arguments)
      {
        ErrorReply.notOnCluster(displayName(index))
      } else {
        ErrorReply.refused(displayName(index), alternative)
      }
    case .pass, .local, .session, .pinned, .pinnedOnly: ErrorReply.refused(displayName(index), "")
    }
  }

  /// Whether the settings forward a command that the daemon would otherwise answer. A client that
  /// may change Redis' settings also reads them from Redis.
  private func isRedisOwn(
    _ command: LocalCommand, _ index: CommandIndex, _ arguments: RequestArguments,
    _ settings: ProxyConfiguration
  ) -> Bool {
    guard !settings.opened.isEmpty else { return false }
    let isOpen = isOpened(index, settings)
    switch command {
    case .info: return isOpen && !(arguments.count == 2 && arguments.matches(1, "HOLDFAST"))
    case .configGet: return isOpen || configSet.map { isOpened($0, settings) } ?? false
    case .role, .time, .keys, .command, .commandCount, .commandInfo, .commandList: return isOpen
    case .ping, .echo, .hello, .auth, .select, .reset, .quit, .clientID, .clientInfo,
      .clientGetName, .clientSetName, .clientSetInfo, .clientReply, .clientCapa, .clientNoEvict,
      .clientNoTouch, .clientUnpause, .clientList, .noCluster, .unknownSubcommand, .wait, .waitAOF,
      .holdfastPing, .holdfastDurability, .holdfastFailovers, .holdfastLocks, .console:
      return false
    }
  }

  private func isOpened(_ index: CommandIndex, _ settings: ProxyConfiguration) -> Bool {
    !settings.opened.isEmpty && settings.opened.contains(table[index].name)
  }

  /// Whether a command is a `CONFIG SET notify-keyspace-events` that the settings allow.
  private func isKeyspaceEvents(
    _ index: CommandIndex, _ arguments: RequestArguments, _ settings: ProxyConfiguration
  ) -> Bool {
    settings.areKeyspaceEventsOpen && index == configSet && arguments.count == 4
      && arguments.matches(2, "NOTIFY-KEYSPACE-EVENTS")
  }
}
