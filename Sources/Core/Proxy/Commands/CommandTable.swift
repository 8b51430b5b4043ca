// SPDX-License-Identifier: Apache-2.0
import RESP
import Sessions

/// A command's index in a ``CommandTable``.
package struct CommandIndex: Hashable, Sendable {
  /// A value below the table's count, usable as an index into an array of counters.
  package let rawValue: UInt16

  @inlinable
  init(rawValue: UInt16) {
    self.rawValue = rawValue
  }
}

/// What the data path asks about a command. There is no reference inside, so that a copy costs no
/// reference counting.
package struct CommandFacts: Sendable {
  /// Where the command goes, unless its arguments decide that.
  package let route: Route
  /// Where its keys are.
  package let keys: KeyPositions
  /// The argument count including names, as in Redis: exact if positive, a minimum if negative.
  package let arity: Int16
  /// The class, unless the arguments decide it.
  package let replay: ReplayClass
  /// Whether Redis marks it write or may-replicate.
  package let isWrite: Bool
  /// Whether ``replay`` depends on the arguments.
  package let isClassedByArguments: Bool
  /// Whether ``route`` depends on the arguments.
  package let isRoutedByArguments: Bool
  /// Whether its arguments name every key that it touches. This is false for scripts, for `SORT`
  /// with patterns, and for commands that cover the whole database, such as `SCAN`.
  package let namesItsKeys: Bool
  /// Whether it has subcommands, as `CLIENT` does.
  let isContainer: Bool
  /// Whether it creates a missing key, and keeps the expiry of an existing one.
  let isAdding: Bool
  let rule: ArgumentRule
  /// Whether it is a read that is too cheap for ``SlowReads`` to suspect.
  let isLookup: Bool
  /// See ``CommandRow/isBatchable``.
  let isBatchable: Bool
  /// See ``CommandRow/isPlainWrite``.
  let isPlainWrite: Bool
}

/// The commands of Redis and Valkey, with their routes and retry classes.
package struct CommandTable: Sendable {
  /// The commands of Redis 6.2 to 8.12 and of Valkey 8 and 9. Module commands are not included.
  package static let standard = CommandTable(
    rows: stringRows + bitmapRows + hyperLogLogRows + keyRows + listRows + setRows + hashRows
      + sortedSetRows + geoRows + streamRows + vectorSetRows + arrayRows + laterRows
      + scriptingRows + publishingRows + transactionRows + connectionRows
      + sessionRows + serverRows
      + replicationRows + clusterRows)

  /// All commands; subcommands follow their container.
  package let specs: [CommandSpec]
  /// The commands that are not subcommands.
  let tops: [CommandSpec]
  private let allFacts: [CommandFacts]
  private let slots: [Slot]

  /// Builds a table of rows. Their names must differ and have at most ``NameWords/lengthMax``
  /// bytes.
  init(rows: [CommandRow]) {
    var builder = Builder()
    for row in rows { builder.add(row) }
    specs = builder.specs
    tops = specs.filter { !$0.name.contains("|") }
    allFacts = builder.facts
    slots = builder.slots
  }

  /// Number of commands, subcommands included.
  package var count: Int { specs.count }

  /// Looks up a command by name, ignoring case. Returns nil for an unknown command.
  ///
  /// `subcommand` is the next argument, if any, and matters only for a container such as `CLIENT`
  /// or `CONFIG`. An unknown subcommand returns the container's own entry.
  package func find(
    name: UnsafeRawBufferPointer, subcommand: UnsafeRawBufferPointer?
  ) -> CommandIndex? {
    guard let index = find(name, parent: Slot.noParent) else { return nil }
    guard allFacts[Int(index)].isContainer, let subcommand else {
      return CommandIndex(rawValue: index)
    }
    return CommandIndex(rawValue: find(subcommand, parent: index) ?? index)
  }

  /// Looks up a request's command. Returns nil if the command is unknown or the request is empty.
  package func find(_ arguments: RequestArguments) -> CommandIndex? {
    guard let name = arguments.argument(0) else { return nil }
    return find(name: name, subcommand: arguments.argument(1)) ?? findWrapped(arguments)
  }

  /// `SESSION.IN` counts as the session command that it encloses.
  private func findWrapped(_ arguments: RequestArguments) -> CommandIndex? {
    guard let name = SessionRequest.unwrap(arguments)?.command.argument(0),
      let index = find(name: name, subcommand: nil), case .session = facts(index).route
    else { return nil }
    return index
  }

  /// Whether Redis might resolve the name differently than ``find(_:)`` does, because it compares
  /// names only up to a NUL byte (`server.c`, `dictSdsKeyCaseCompare`).
  func isAmbiguous(_ arguments: RequestArguments, _ index: CommandIndex?) -> Bool {
    let words = [0, 1].map { arguments.argument($0) }
    guard words.contains(where: { $0?.contains(0) ?? false }) else { return false }
    let cut = words.map { word in
      word.map { UnsafeRawBufferPointer(rebasing: $0.prefix { $0 != 0 }) }
    }
    return cut[0].map { find(name: $0, subcommand: cut[1]) != index } ?? false
  }

  /// Looks up a command by its exact name in the table.
  package func find(named name: String, _ subcommand: String? = nil) -> CommandIndex? {
    let wanted = subcommand.map { "\(name)|\($0)" } ?? name
    return specs.firstIndex { $0.name == wanted }.map { CommandIndex(rawValue: UInt16($0)) }
  }

  /// Returns a command's description.
  package subscript(_ index: CommandIndex) -> CommandSpec { specs[Int(index.rawValue)] }

  /// What the data path asks about a command.
  package func facts(_ index: CommandIndex) -> CommandFacts { allFacts[Int(index.rawValue)] }

  private func find(_ name: UnsafeRawBufferPointer, parent: UInt16) -> UInt16? {
    guard let words = NameWords(name) else { return nil }
    var place = words.hash(parent: parent)
    // The table is at most half full, so an empty slot ends every search.
    while true {
      let slot = slots[place & (Slot.tableSize - 1)]
      if slot.index == Slot.empty { return nil }
      if slot.parent == parent, slot.words == words { return slot.index }
      place += 1
    }
  }
}

/// A name in upper case, in three machine words: hashed and compared without a loop over bytes.
struct NameWords: Equatable {
  /// The longest is `COUNT-FAILURE-REPORTS`.
  static let lengthMax = 24

  private let first: UInt64
  private let second: UInt64
  private let third: UInt64
  // Trailing NUL bytes make a name different.
  private let length: UInt8

  /// Returns nil if the name is empty or longer than any command's.
  init?(_ name: UnsafeRawBufferPointer) {
    guard !name.isEmpty, name.count <= Self.lengthMax else { return nil }
    var words: (UInt64, UInt64, UInt64) = (0, 0, 0)
    withUnsafeMutableBytes(of: &words) { $0.copyMemory(from: name) }
    first = Self.upperCase(words.0)
    second = Self.upperCase(words.1)
    third = Self.upperCase(words.2)
    length = UInt8(name.count)
  }

  /// Subtracts 0x20 from each of the eight bytes that is in `a`...`z`, without a carry between
  /// them.
  private static func upperCase(_ word: UInt64) -> UInt64 {
    let each: UInt64 = 0x0101_0101_0101_0101
    let low7 = word & (each &* 0x7F)
    let aboveZ = low7 &+ (each &* (0x7F - 0x7A))
    let fromA = low7 &+ (each &* (0x80 - 0x61))
    let isLetter = (fromA ^ aboveZ) & ~word & (each &* 0x80)
    return word &- (isLetter >> 2)
  }

  /// A hash, to be masked with the table's size.
  func hash(parent: UInt16) -> Int {
    let mixed =
      (first ^ UInt64(parent)) &* 0x9E37_79B9_7F4A_7C15
      ^ second &* 0xC2B2_AE3D_27D4_EB4F ^ third &* 0x1656_67B1_9E37_79F9
    // The upper bits are the ones that a multiplication mixes.
    return Int(truncatingIfNeeded: (mixed ^ mixed >> 29) >> 33)
  }
}

/// An entry of the open-addressing table.
private struct Slot {
  static let tableSize = 2048
  static let noParent = UInt16.max
  static let empty = UInt16.max

  var words: NameWords?
  /// The container that a subcommand belongs to.
  var parent = noParent
  var index = empty
}

private struct Builder {
  var specs: [CommandSpec] = []
  var facts: [CommandFacts] = []
  var slots = [Slot](repeating: Slot(), count: Slot.tableSize)

  mutating func add(_ row: CommandRow, in container: (name: String, index: UInt16)? = nil) {
    precondition(specs.count < Slot.tableSize / 2, "the lookup table is too small")
    let index = UInt16(specs.count)
    let name = container.map { "\($0.name)|\(row.name)" } ?? row.name
    specs.append(
      CommandSpec(
        name: name, arity: row.arity, replay: row.replay, route: row.route, isWrite: row.isWrite,
        keys: row.keys, isClassedByArguments: row.rule.givesClass))
    facts.append(
      CommandFacts(
        route: row.route, keys: row.keys, arity: row.arity, replay: row.replay,
        isWrite: row.isWrite, isClassedByArguments: row.rule.givesClass,
        isRoutedByArguments: row.rule.givesRoute, namesItsKeys: row.namesItsKeys,
        isContainer: !row.subcommands.isEmpty, isAdding: row.isAdding, rule: row.rule,
        isLookup: row.isLookup, isBatchable: container == nil && row.isBatchable,
        isPlainWrite: container == nil && row.isPlainWrite))
    insert(row.name, parent: container?.index ?? Slot.noParent, index: index)
    for subcommand in row.subcommands { add(subcommand, in: (name, index)) }
  }

  private mutating func insert(_ name: String, parent: UInt16, index: UInt16) {
    let words = Array(name.utf8).withUnsafeBytes { NameWords($0) }
    guard let words else { preconditionFailure("\(name) is longer than NameWords.lengthMax") }
    var place = words.hash(parent: parent) & (Slot.tableSize - 1)
    while slots[place].index != Slot.empty {
      precondition(
        slots[place].parent != parent || slots[place].words != words, "\(name) is there twice")
      place = (place + 1) & (Slot.tableSize - 1)
    }
    slots[place] = Slot(words: words, parent: parent, index: index)
  }
}
