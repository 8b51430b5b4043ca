// SPDX-License-Identifier: Apache-2.0
import RESP

/// How a command's arguments change its class, route or keys. Arguments that are not understood get
/// the safe choice: no retry, or a dedicated connection.
enum ArgumentRule: UInt8, Sendable, CaseIterable {
  case none
  /// `SET key value [options]`
  case set
  /// `EXPIRE key time [condition]`
  case expire
  /// `HEXPIRE key time [condition] FIELDS number field...`
  case expireFields
  /// The first key is written from the others: `SINTERSTORE`, `BITOP`.
  case destination
  /// `SORT key [options]`
  case sort
  /// `ZADD key [flags] score member...`
  case sortedSetAdd
  /// `GEOADD key [flags] longitude latitude member...`
  case geoAdd
  /// `GEORADIUS key longitude latitude radius unit [options]`
  case geoRadius
  /// `GEORADIUSBYMEMBER key member radius unit [options]`
  case geoRadiusByMember
  /// `BITFIELD key [operations]`
  case bitField
  /// `RESTORE key ttl value [options]`
  case restore
  /// `FUNCTION LOAD [REPLACE] code`
  case functionLoad
  /// `XREAD`, `XREADGROUP`: `[options] STREAMS key... id...`
  case streams
  /// `MIGRATE host port key|"" database timeout [options] [KEYS key...]`
  case migrate
  /// `PUBLISH channel message`
  case publish
  /// `CLIENT TRACKING ON|OFF [options]`
  case tracking
  /// `CONFIG GET`: one reply is shared by all clients, except for `notify-keyspace-events`.
  case configGet
  /// `CONFIG SET`: can be allowed for `notify-keyspace-events` only.
  case configSet
  /// `COMMAND LIST` without a filter is answered here.
  case plainList
  /// `MONITOR`: if allowed, it needs a dedicated connection.
  case monitor
  /// `SCRIPT KILL`, `SHUTDOWN`: if allowed, they bypass all queued commands.
  case interrupt
  /// `COMMAND`: answered locally if it has no arguments. Redis answers unknown subcommands.
  case alone
  /// `EVAL` and the like: may touch keys that they do not name.
  case script
  /// `SCAN cursor`, `HSCAN key cursor`: the cursor is a ``ProcessCursor``.
  case scan
  /// `DELEX key [condition]`
  case deleteIf
  /// `MSETEX number key value [key value...] [options]`
  case multiSet
  /// `HSETEX key [options] FIELDS number field value...`
  case hashSetExpire
  /// `GETEX key [time]`, `HGETEX key [time] FIELDS number field...`
  case getExpire
  /// `XTRIM key MAXLEN|MINID [=|~] threshold [options]`
  case trim
  /// `XDELEX key [option] IDS number id...`
  case streamDelete
  /// `XACKDEL key group [option] IDS number id...`
  case streamAcknowledge

  var givesClass: Bool {
    switch self {
    case .set, .expire, .expireFields, .destination, .sort, .sortedSetAdd, .geoAdd, .geoRadius,
      .geoRadiusByMember, .bitField, .restore, .functionLoad, .deleteIf, .multiSet, .hashSetExpire,
      .getExpire, .trim, .streamDelete, .streamAcknowledge:
      true
    case .none, .streams, .migrate, .publish, .tracking, .configGet, .configSet, .plainList, .scan,
      .monitor, .interrupt, .alone, .script:
      false
    }
  }

  var givesRoute: Bool {
    switch self {
    case .streams, .publish, .tracking, .configGet, .plainList, .scan, .alone, .script,
      .functionLoad:
      true
    case .none, .set, .expire, .expireFields, .destination, .sort, .sortedSetAdd, .geoAdd,
      .geoRadius, .geoRadiusByMember, .bitField, .restore, .migrate, .configSet, .monitor,
      .interrupt, .deleteIf, .multiSet, .hashSetExpire, .getExpire, .trim, .streamDelete,
      .streamAcknowledge:
      false
    }
  }
}

extension CommandTable {
  /// The class a command has with these arguments.
  package func replayClass(
    of index: CommandIndex, arguments: RequestArguments
  ) -> ReplayClass {
    let facts = facts(index)
    guard facts.isClassedByArguments else { return facts.replay }
    switch facts.rule {
    case .set: return arguments.timedClass(optionsAt: 3, endWord: nil)
    // With a condition (NX, XX, GT, LT) a second run may get the opposite reply.
    case .expire: return arguments.count <= 3 ? .settling : .once
    case .expireFields: return arguments.matches(3, "FIELDS") ? .settling : .once
    case .destination: return arguments.destinationClass(facts.keys)
    case .sort: return facts.isWrite ? arguments.sortClass : .read
    case .sortedSetAdd, .geoAdd: return arguments.addClass
    case .geoRadius: return arguments.geoRadiusClass(optionsAt: 6)
    case .geoRadiusByMember: return arguments.geoRadiusClass(optionsAt: 5)
    case .bitField: return arguments.bitFieldClass
    case .restore: return arguments.restoreClass
    // Without REPLACE, a second run fails because the library exists.
    case .functionLoad: return arguments.matches(2, "REPLACE") ? .settling : .once
    // With a condition a second run may get the opposite reply.
    case .deleteIf: return arguments.count <= 2 ? .settling : .once
    case .multiSet: return arguments.multiSetClass
    case .hashSetExpire: return arguments.hashSetExpireClass
    case .getExpire: return arguments.getExpireClass
    case .trim: return arguments.trimClass
    case .streamDelete: return arguments.streamDeleteClass(optionsAt: 2)
    case .streamAcknowledge: return arguments.streamDeleteClass(optionsAt: 3)
    case .none, .streams, .migrate, .publish, .tracking, .configGet, .configSet, .plainList, .scan,
      .monitor, .interrupt, .alone, .script:
      return facts.replay
    }
  }

  /// Where a command goes with these arguments.
  package func route(of index: CommandIndex, arguments: RequestArguments) -> Route {
    let facts = facts(index)
    switch facts.rule {
    case .streams:
      return arguments.mayBlock ? .pinned(.blocking) : facts.route
    case .publish:
      return arguments.argument(1).flatMap { OwnChannel.named(by: $0)?.refusal } ?? facts.route
    case .script, .functionLoad:
      return OwnChannel.told(to: arguments, isEvaluated: facts.keys.countAt == 2)?.scriptRefusal
        ?? facts.route
    case .tracking where arguments.matches(2, "OFF") && arguments.count == 3:
      return .pinnedOnly(.trackingOff)
    case .tracking where arguments.redirects:
      return .forbidden(
        reason: "REDIRECT cannot work through a proxy; use HELLO 3 to receive invalidations")
    case .alone where arguments.count > 1, .plainList where arguments.count > 2:
      return .pass
    // The only setting that some apps change at startup.
    case .configGet where arguments.count == 3 && arguments.matches(2, "NOTIFY-KEYSPACE-EVENTS"):
      return .pass
    case .none, .set, .expire, .expireFields, .destination, .sort, .sortedSetAdd, .geoAdd,
      .geoRadius, .geoRadiusByMember, .bitField, .restore, .migrate, .tracking, .configGet,
      .configSet, .plainList, .scan, .monitor, .interrupt, .alone, .deleteIf, .multiSet,
      .hashSetExpire,
      .getExpire, .trim, .streamDelete, .streamAcknowledge:
      return facts.route
    }
  }

  /// Returns the route of a refused command that the settings allow, or else the usual route.
  package func openedRoute(of index: CommandIndex, arguments: RequestArguments) -> Route {
    let route = route(of: index, arguments: arguments)
    guard case .refused = route else { return route }
    switch facts(index).rule {
    case .monitor: return .pinned(.subscription)
    case .interrupt: return .pinned(.interrupt)
    case .none, .set, .expire, .expireFields, .destination, .sort, .sortedSetAdd, .geoAdd,
      .geoRadius, .geoRadiusByMember, .bitField, .restore, .functionLoad, .streams, .migrate,
      .publish, .tracking, .configGet, .configSet, .plainList, .scan, .alone, .script, .deleteIf,
      .multiSet, .hashSetExpire, .getExpire, .trim, .streamDelete, .streamAcknowledge:
      return .pass
    }
  }
}

/// The result of looking for an option that names a destination key.
struct StoreOption {
  /// The index of the last destination, if there is one.
  var place: Int?
  var isClear = true
}

extension RequestArguments {
  /// If the destination is also a source, a second run reads what the first one wrote: `BITOP XOR a
  /// a b`, `ZUNIONSTORE a 2 a b`.
  fileprivate func destinationClass(_ keys: KeyPositions) -> ReplayClass {
    var destination: UnsafeRawBufferPointer?
    var isAmongSources = false
    forEachKey(keys) { key in
      guard let first = destination else {
        destination = key
        return
      }
      if key.hasSameBytes(as: first) { isAmongSources = true }
    }
    return isAmongSources ? .once : .settling
  }

  /// `SORT` options, from index 2. Parsed one by one: a pattern may be the word `STORE`.
  var sortStore: StoreOption {
    var store = StoreOption()
    var index = 2
    while index < count {
      let option = self[index]
      if option.isKeyword("ASC") || option.isKeyword("DESC") || option.isKeyword("ALPHA") {
        index += 1
      } else if option.isKeyword("LIMIT") {
        index += 3
      } else if option.isKeyword("BY") || option.isKeyword("GET") {
        index += 2
      } else if option.isKeyword("STORE"), index + 1 < count {
        store.place = index + 1
        index += 2
      } else {
        store.isClear = false
        return store
      }
    }
    return store
  }

  fileprivate var sortClass: ReplayClass {
    let store = sortStore
    guard store.isClear else { return .once }
    guard let place = store.place else { return .read }
    // A list that is sorted into itself with LIMIT would be cut again at the second run.
    return areEqual(1, place) || mayLookUp(self[place]) ? .once : .settling
  }

  /// Whether a pattern of `SORT` may lead to this key.
  private func mayLookUp(_ key: UnsafeRawBufferPointer) -> Bool {
    var mayBe = false
    forEachSortPattern { pattern in
      guard let star = pattern.firstIndex(of: UInt8(ascii: "*")) else { return }
      if key.starts(with: pattern[..<star]) { mayBe = true }
    }
    return mayBe
  }

  /// For `ZADD` and `GEOADD`, CH changes only the reply. With a condition or INCR, a second run may
  /// have a different effect.
  fileprivate var addClass: ReplayClass {
    var index = 2
    while matches(index, "CH") { index += 1 }
    let isConditional =
      matches(index, "NX") || matches(index, "XX") || matches(index, "GT")
      || matches(index, "LT") || matches(index, "INCR")
    return isConditional ? .once : .settling
  }

  func geoRadiusStore(optionsAt start: Int) -> StoreOption {
    var store = StoreOption()
    var index = start
    while index < count {
      let option = self[index]
      if option.isKeyword("STORE") || option.isKeyword("STOREDIST"), index + 1 < count {
        store.place = index + 1
        index += 2
      } else if option.isKeyword("COUNT") {
        index += 2
      } else if option.isKeyword("ANY") || option.isKeyword("ASC") || option.isKeyword("DESC")
        || option.isKeyword("WITHCOORD") || option.isKeyword("WITHDIST")
        || option.isKeyword("WITHHASH")
      {
        index += 1
      } else {
        store.isClear = false
        return store
      }
    }
    return store
  }

  fileprivate func geoRadiusClass(optionsAt start: Int) -> ReplayClass {
    let store = geoRadiusStore(optionsAt: start)
    guard store.isClear else { return .once }
    guard let place = store.place else { return .read }
    return areEqual(1, place) ? .once : .settling
  }

  /// It is a read if it has only GET operations. SET returns the old value, and INCRBY accumulates.
  fileprivate var bitFieldClass: ReplayClass {
    var index = 2
    while index < count {
      guard matches(index, "GET") else { return .once }
      index += 3
    }
    return .read
  }

  /// Without REPLACE, a second run fails because the key exists.
  fileprivate var restoreClass: ReplayClass {
    var replay = ReplayClass.once
    var index = 4
    while index < count {
      let option = self[index]
      if option.isKeyword("REPLACE") {
        replay = .settling
        index += 1
      } else if option.isKeyword("ABSTTL") {
        index += 1
      } else if option.isKeyword("IDLETIME") || option.isKeyword("FREQ") {
        index += 2
      } else {
        return .once
      }
    }
    return replay
  }

  /// Index of the word STREAMS and of BLOCK, and whether the command may block: BLOCK or an unknown
  /// option comes before STREAMS. Parsed one by one: a group may be called `BLOCK`.
  var streamOptions: (streams: Int?, block: Int?, mayBlock: Bool) {
    var block: Int?
    var index = 1
    while index < count {
      let option = self[index]
      if option.isKeyword("STREAMS") { return (index, block, block != nil) }
      if option.isKeyword("COUNT") || option.isKeyword("CLAIM") || option.isKeyword("MAXCOUNT")
        || option.isKeyword("MAXSIZE")
      {
        index += 2
      } else if option.isKeyword("GROUP") {
        index += 3
      } else if option.isKeyword("NOACK") {
        index += 1
      } else if option.isKeyword("BLOCK") {
        block = index
        index += 2
      } else {
        return (nil, block, true)
      }
    }
    return (nil, block, block != nil)
  }

  fileprivate var mayBlock: Bool { streamOptions.mayBlock }

  var hasStreams: Bool { streamOptions.streams != nil }

  /// `CLIENT TRACKING ON ... REDIRECT id`. A prefix may be that word.
  fileprivate var redirects: Bool {
    var index = 3
    while index < count {
      if matches(index, "REDIRECT") { return true }
      index += matches(index, "PREFIX") ? 2 : 1
    }
    return false
  }
}
