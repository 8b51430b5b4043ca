// SPDX-License-Identifier: Apache-2.0
import RESP

/// How long a blocking command asks Redis to wait.
enum BlockingTimeout {
  /// A year, in place of any longer time: it can be added without an overflow.
  private static let longestMilliseconds: Int64 = 31_536_000_000

  /// The index of a command's timeout argument, and its unit.
  private static func place(
    of name: String, _ arguments: RequestArguments
  ) -> (index: Int, isSeconds: Bool)? {
    switch name {
    case "BLMPOP", "BZMPOP": return (1, true)
    case "BZMOVE": return (4, true)
    case "BLMOVEM": return (5, true)
    case "XREAD", "XREADGROUP":
      return arguments.streamOptions.block.map { ($0 + 1, false) }
    default: return (arguments.count - 1, true)
    }
  }

  /// The command's timeout, at most a year; nil if it is unlimited or malformed.
  static func milliseconds(of name: String, _ arguments: RequestArguments) -> Int64? {
    guard let (index, isSeconds) = place(of: name, arguments) else { return nil }
    if isSeconds { return seconds(arguments.argument(index)) }
    guard let milliseconds = arguments.integer(index), milliseconds > 0 else { return nil }
    return min(milliseconds, longestMilliseconds)
  }

  private static func seconds(_ argument: UnsafeRawBufferPointer?) -> Int64? {
    guard let argument, let seconds = Double(String(decoding: argument, as: UTF8.self)),
      seconds > 0, seconds.isFinite
    else { return nil }
    return Int64(min(seconds * 1000, Double(longestMilliseconds)))
  }

  /// Returns the command with a new timeout of at least a millisecond, because 0 means unlimited.
  static func command(
    _ name: String, _ arguments: RequestArguments, waitingMilliseconds: Int64
  ) -> [UInt8]? {
    guard let (place, isSeconds) = place(of: name, arguments), place < arguments.count else {
      return nil
    }
    let left = min(max(1, waitingMilliseconds), longestMilliseconds)
    let thousandths = String(left % 1000 + 1000).dropFirst()
    let text = isSeconds ? "\(left / 1000).\(thousandths)" : "\(left)"
    var words = (0..<arguments.count).map { Array(arguments[$0]) }
    words[place] = Array(text.utf8)
    var command: [UInt8] = []
    command.writeCommand(words)
    return command
  }
}
