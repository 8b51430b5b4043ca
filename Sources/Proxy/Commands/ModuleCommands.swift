// SPDX-License-Identifier: Apache-2.0
import RESP

/// Which of the commands that the ``CommandTable`` lacks are reads, according to `COMMAND INFO`.
final class ModuleCommands {
  private static let countMax = 1024
  private static let nameBytesMax = 64
  /// Other commands are asked about again, because their module may have been loaded since.
  private static let recheckInterval: Milliseconds = 60_000

  private var reads: Set<[UInt8]> = []
  private var others: Set<[UInt8]> = []
  private var clearedAt: Instant?

  func isRead(_ arguments: RequestArguments) -> Bool {
    !reads.isEmpty && Self.name(arguments).map(reads.contains) == true
  }

  /// RediSearch flags its cursors as read-only, but a retry would skip a page.
  func isRepeatable(_ arguments: RequestArguments) -> Bool {
    isRead(arguments) && !arguments.matches(0, "FT.CURSOR")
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
    if isRead { reads.insert(name) } else { others.insert(name) }
  }

  private static func name(_ arguments: RequestArguments) -> [UInt8]? {
    guard let name = arguments.argument(0), name.count <= nameBytesMax else { return nil }
    return name.map { (0x61...0x7A).contains($0) ? $0 - 0x20 : $0 }
  }
}
