// SPDX-License-Identifier: Apache-2.0
import RESP

// The keys that a command's arguments name.
extension CommandTable {
  /// Calls `body` with every key in the arguments, including those after options. The command may
  /// touch other keys if ``CommandFacts/namesItsKeys`` is false.
  package func forEachKey(
    of index: CommandIndex, arguments: RequestArguments, _ body: (UnsafeRawBufferPointer) -> Void
  ) {
    let facts = facts(index)
    arguments.forEachKey(facts.keys, body)
    switch facts.rule {
    case .streams: arguments.forEachStream(body)
    case .sort:
      if let place = arguments.sortStore.place { body(arguments[place]) }
    case .geoRadius: arguments.forEachGeoDestination(optionsAt: 6, body)
    case .geoRadiusByMember: arguments.forEachGeoDestination(optionsAt: 5, body)
    case .migrate: arguments.forEachMigratedKey(body)
    case .multiSet: arguments.forEachSetKey(body)
    case .none, .set, .expire, .expireFields, .destination, .sortedSetAdd, .geoAdd, .bitField,
      .restore, .functionLoad, .publish, .tracking, .configGet, .configSet, .plainList, .scan,
      .monitor,
      .interrupt, .alone, .script, .deleteIf, .hashSetExpire, .getExpire, .trim, .streamDelete,
      .streamAcknowledge:
      break
    }
  }

  /// Calls `body` with the keys whose values determine a write's reply or what it stores elsewhere.
  /// This does not cover `SORT`, which can read any key.
  func forEachSource(
    of index: CommandIndex, arguments: RequestArguments, _ body: (UnsafeRawBufferPointer) -> Void
  ) {
    let facts = facts(index)
    switch facts.rule {
    case .destination:
      var isDestination = true
      arguments.forEachKey(facts.keys) { key in
        if !isDestination { body(key) }
        isDestination = false
      }
    // `GEORADIUS` stores what it finds, and `GETEX` returns it.
    case .geoRadius, .geoRadiusByMember, .getExpire: arguments.forEachKey(facts.keys, body)
    case .none, .set, .expire, .expireFields, .sort, .sortedSetAdd, .geoAdd, .bitField, .restore,
      .functionLoad, .streams, .migrate, .publish, .tracking, .configGet, .configSet, .plainList,
      .scan,
      .monitor, .interrupt, .alone, .script, .deleteIf, .multiSet, .hashSetExpire, .trim,
      .streamDelete, .streamAcknowledge:
      break
    }
  }

  /// Whether all options before and between the keys are known: an unknown one could hide a key.
  func understandsKeys(of index: CommandIndex, arguments: RequestArguments) -> Bool {
    switch facts(index).rule {
    case .sort: arguments.sortStore.isClear
    case .geoRadius: arguments.geoRadiusStore(optionsAt: 6).isClear
    case .geoRadiusByMember: arguments.geoRadiusStore(optionsAt: 5).isClear
    case .streams: arguments.hasStreams
    case .none, .set, .expire, .expireFields, .destination, .sortedSetAdd, .geoAdd, .bitField,
      .restore, .functionLoad, .migrate, .publish, .tracking, .configGet, .configSet, .plainList,
      .scan,
      .monitor, .interrupt, .alone, .script, .deleteIf, .multiSet, .hashSetExpire, .getExpire,
      .trim, .streamDelete, .streamAcknowledge:
      true
    }
  }

  /// Calls `body` with the prefix before the `*` of each `SORT` pattern. Every key that the pattern
  /// looks up starts with it.
  func forEachKeyPattern(
    of index: CommandIndex, arguments: RequestArguments,
    _ body: (Slice<UnsafeRawBufferPointer>) -> Void
  ) {
    guard facts(index).rule == .sort else { return }
    arguments.forEachSortPattern { pattern in
      // `GET #` is the element itself, and without a star no key is looked up (`sort.c`,
      // `lookupKeyByPattern`).
      if let star = pattern.firstIndex(of: UInt8(ascii: "*")) { body(pattern[..<star]) }
    }
  }
}

extension RequestArguments {
  /// Calls `body` with each pattern after BY and GET.
  func forEachSortPattern(_ body: (UnsafeRawBufferPointer) -> Void) {
    var index = 2
    while index < count {
      if matches(index, "BY") || matches(index, "GET") {
        if let pattern = argument(index + 1) { body(pattern) }
        index += 2
      } else {
        index += matches(index, "LIMIT") ? 3 : matches(index, "STORE") ? 2 : 1
      }
    }
  }

  func forEachGeoDestination(
    optionsAt start: Int, _ body: (UnsafeRawBufferPointer) -> Void
  ) {
    if let place = geoRadiusStore(optionsAt: start).place { body(self[place]) }
  }

  /// Half of what follows STREAMS is keys, the other half ids.
  func forEachStream(_ body: (UnsafeRawBufferPointer) -> Void) {
    guard let streams = streamOptions.streams else { return }
    let start = streams + 1
    for index in start..<start + (count - start) / 2 { body(self[index]) }
  }

  /// `KEYS` is the last option. Credentials are skipped, because they could be that word.
  func forEachMigratedKey(_ body: (UnsafeRawBufferPointer) -> Void) {
    var index = 6
    while index < count {
      if matches(index, "KEYS") {
        for key in index + 1..<count { body(self[key]) }
        return
      }
      index += matches(index, "AUTH") ? 2 : matches(index, "AUTH2") ? 3 : 1
    }
  }

  /// The keys of `MSETEX number key value [key value...]`.
  func forEachSetKey(_ body: (UnsafeRawBufferPointer) -> Void) {
    guard let pairs = integer(1), pairs > 0 else { return }
    let end = pairs <= Int64(count) ? min(count, 2 + 2 * Int(pairs)) : count
    for index in stride(from: 2, to: end, by: 2) { body(self[index]) }
  }
}
