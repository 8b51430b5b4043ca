// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

/// Replaces the commands that would reveal a ``StampSet`` with read-only scripts that omit it.
/// Their arguments are the master's stamp keys, separated by spaces, and then the command.
struct HiddenStamps {
  private static let scripts = [
    "DBSIZE":
      "for k in ARGV[1]:gmatch('%S+') do if redis.pcall('EXISTS',k)==1 then r=r-1 end end return r",
    "SCAN": "for i=#r[2],1,-1 do if own(r[2][i]) then table.remove(r[2],i) end end return r",
    "KEYS": "for i=#r,1,-1 do if own(r[i]) then table.remove(r,i) end end return r",
    "RANDOMKEY":
      "for i=1,100 do if not(r and own(r)) then return r end r=redis.call('RANDOMKEY') end",
  ].mapValues {
    Array(
      ("local function own(k) return \(StampKey.luaCondition) end "
        + "local r=redis.pcall(unpack(ARGV,2)) "
        + "if type(r)=='table' and r.err then return r end \($0)").utf8)
  }

  private let size = CommandTable.standard.find(named: "DBSIZE")
  private let scan = CommandTable.standard.find(named: "SCAN")
  private let keys = CommandTable.standard.find(named: "KEYS")
  private let random = CommandTable.standard.find(named: "RANDOMKEY")

  @inline(__always) func applies(to index: CommandIndex) -> Bool {
    index == size || index == scan || index == keys || index == random
  }

  static func rewritten(_ name: String, _ arguments: RequestArguments, hiding keys: [StampSet])
    -> [UInt8]?
  {
    guard let script = scripts[name] else { return nil }
    var command: [UInt8] = []
    let names = Array(keys.map(\.name).joined(separator: " ").utf8)
    command.writeCommand(
      [Array("EVAL_RO".utf8), script, Array("0".utf8), names] + arguments.copied)
    return command
  }

  /// Where the command that ``rewritten(_:_:hiding:)`` was given begins; nil for any other command.
  static func start(ofCommandIn arguments: RequestArguments) -> Int? {
    guard arguments.count > 4, arguments.matches(0, "EVAL_RO"),
      scripts[String(decoding: arguments[4], as: UTF8.self).uppercased()] == Array(arguments[1])
    else { return nil }
    return 4
  }

  /// Returns that command.
  static func original(of arguments: RequestArguments) -> [UInt8]? {
    guard let start = start(ofCommandIn: arguments) else { return nil }
    var command: [UInt8] = []
    command.writeCommand(Array(arguments.copied[start...]))
    return command
  }
}
