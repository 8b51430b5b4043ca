// SPDX-License-Identifier: Apache-2.0
import RESP

/// Which of the commands that the ``CommandTable`` lacks are reads, according to `COMMAND INFO`.
final class ModuleCommands {
  private static let countMax = 1024
  private static let nameBytesMax = 64
  /// Other commands are asked about again, because their module may have been loaded since.
  private static let recheckInterval: Milliseconds = 60_000
  /// The search module also flags commands as read-only that change a cursor or an index.
  private static let searchReads = [
    "FT.AGGREGATE", "FT.EXPLAIN", "FT.HYBRID", "FT.INFO", "FT.SEARCH", "FT.SPELLCHECK", "FT.SUGGET",
    "FT.TAGVALS",
  ]

  private var reads: Set<[UInt8]> = []
  private var others: Set<[UInt8]> = []
  private var clearedAt: Instant?

  func isRead(_ arguments: RequestArguments) -> Bool {
    !reads.isEmpty && Self.name(arguments).map(reads.contains) == true
  }

  /// Returns the command's name if the master should be asked about it.
  func unclassifiedName(_ arguments: RequestArguments, at now: Instant) -> [UInt8]? {
    if !now.isWithin(Self.recheckInterval, of: clearedAt) { (others, clearedAt) = ([], now) }
    guard reads.count + others.count < Self.countMax, let name = Self.name(arguments) else {
      return nil
    }
    return reads.contains(name) || others.contains(name) ? nil : name
  }

  func classify(_ name: [UInt8], flags: [String]) {
    let isRead =
      flags.contains("readonly") && !flags.contains("write") && !flags.contains("may_replicate")
    let isTrusted =
      !name.starts(with: "FT.".utf8)
      || Self.searchReads.contains(String(decoding: name, as: UTF8.self))
    if isRead, isTrusted { reads.insert(name) } else { others.insert(name) }
  }

  private static func name(_ arguments: RequestArguments) -> [UInt8]? {
    guard let name = arguments.argument(0), name.count <= nameBytesMax else { return nil }
    return name.map { (0x61...0x7A).contains($0) ? $0 - 0x20 : $0 }
  }
}
