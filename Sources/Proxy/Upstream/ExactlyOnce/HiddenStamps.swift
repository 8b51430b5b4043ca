// SPDX-License-Identifier: Apache-2.0
import RESP

/// Replaces the commands that would reveal ``Stamp/key`` with read-only scripts that omit it.
struct HiddenStamps {
  private static let scripts = [
    "DBSIZE": "return r-redis.call('EXISTS',k)",
    "SCAN": "for i=#r[2],1,-1 do if r[2][i]==k then table.remove(r[2],i) end end return r",
    "RANDOMKEY":
      "for i=1,100 do if r~=k then return r end r=redis.call('RANDOMKEY') end return false",
  ].mapValues {
    Array(
      ("local k,r='\(Stamp.key)',redis.pcall(unpack(ARGV)) "
        + "if type(r)=='table' and r.err then return r end \($0)").utf8)
  }

  private let size = CommandTable.standard.find(named: "DBSIZE")
  private let scan = CommandTable.standard.find(named: "SCAN")
  private let random = CommandTable.standard.find(named: "RANDOMKEY")

  @inline(__always) func applies(to index: CommandIndex) -> Bool {
    index == size || index == scan || index == random
  }

  static func rewritten(_ name: String, _ arguments: RequestArguments) -> [UInt8]? {
    guard let script = scripts[name] else { return nil }
    var command: [UInt8] = []
    command.writeCommand([Array("EVAL_RO".utf8), script, Array("0".utf8)] + arguments.copied)
    return command
  }

  /// Returns the command that ``rewritten(_:_:)`` was given; nil for any other script.
  static func original(of arguments: RequestArguments) -> [UInt8]? {
    guard arguments.count > 3, arguments.matches(0, "EVAL_RO"),
      scripts[String(decoding: arguments[3], as: UTF8.self).uppercased()] == Array(arguments[1])
    else { return nil }
    var command: [UInt8] = []
    command.writeCommand(Array(arguments.copied[3...]))
    return command
  }
}
