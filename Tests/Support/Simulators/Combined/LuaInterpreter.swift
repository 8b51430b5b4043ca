// SPDX-License-Identifier: Apache-2.0
import CLua
import RESP
import Sessions

/// Runs scripts as Redis does (`script_lua.c`), with the parts of its API that Holdfast's scripts
/// use.
final class LuaInterpreter {
  /// Lua raises errors with `longjmp`, which must not cross Swift's frames. So Swift returns an
  /// error as a table, and Lua raises it. `cmsgpack` only has to read what it has written.
  private static let prelude = """
    local execute = ...
    local function call(...)
      local reply = execute(...)
      if type(reply) == 'table' and reply.err then error(reply) end
      return reply
    end
    local function pack(value)
      if type(value) == 'string' then return string.format('%q', value) end
      if type(value) == 'number' then return string.format('%.17g', value) end
      if type(value) ~= 'table' then return tostring(value) end
      local parts = {}
      for i, element in ipairs(value) do parts[i] = pack(element) end
      return '{' .. table.concat(parts, ',') .. '}'
    end
    cmsgpack = {pack = pack, unpack = function(text) return loadstring('return ' .. text)() end}
    redis = {call = call, pcall = execute, error_reply = function(text) return {err = text} end,
      sha1hex = function(text) return execute('SHA1HEX', text) end}
    """

  private let state = luaL_newstate()
  private var execute: (([[UInt8]]) -> RESPValue)?
  /// The registry's reference to each compiled script, by its digest.
  private var functions: [String: Int32] = [:]

  init() {
    luaL_openlibs(state)
    compile(Self.prelude)
    lua_pushlightuserdata(state, Unmanaged.passUnretained(self).toOpaque())
    lua_pushcclosure(
      state,
      { state in
        guard let pointer = lua_touserdata(state, LUA_GLOBALSINDEX - 1) else { return 0 }
        Unmanaged<LuaInterpreter>.fromOpaque(pointer).takeUnretainedValue().executeCommand()
        return 1
      }, 1)
    precondition(lua_pcall(state, 1, 0, 0) == 0)
  }

  deinit { lua_close(state) }

  /// - Parameter execute: Runs a command of the script.
  func run(
    _ source: String, digest: String, keys: [[UInt8]], arguments: [[UInt8]],
    execute: @escaping ([[UInt8]]) -> RESPValue
  ) -> RESPValue {
    self.execute = execute
    defer {
      self.execute = nil
      lua_settop(state, 0)
    }
    for (name, values) in [("KEYS", keys), ("ARGV", arguments)] {
      push(.array(values.map { .bulk($0) }))
      lua_setfield(state, LUA_GLOBALSINDEX, name)
    }
    if functions[digest] == nil {
      compile(source)
      functions[digest] = luaL_ref(state, LUA_REGISTRYINDEX)
    }
    lua_rawgeti(state, LUA_REGISTRYINDEX, functions[digest] ?? 0)
    guard lua_pcall(state, 0, 1, 0) != 0 else { return reply() }
    guard case .error(let text) = reply() else { preconditionFailure(reply().text ?? "") }
    return .error("\(text) script: \(digest), on @user_script:1.")
  }

  private func compile(_ source: String) {
    precondition(luaL_loadstring(state, source) == 0, reply().text ?? "")
  }

  private func executeCommand() {
    let command = (1...lua_gettop(state)).map { index -> [UInt8] in
      guard lua_type(state, index) == LUA_TNUMBER else { return bytes(at: index) }
      // Lua itself would round the number to 14 digits.
      let number = lua_tonumber(state, index)
      return Array((Int64(exactly: number).map(String.init) ?? "\(number)").utf8)
    }
    guard command[0].elementsEqual("SHA1HEX".utf8) else { return push(execute?(command) ?? .null) }
    push(.text(command[1].withUnsafeBytes(Script.digest(of:))))
  }

  private func bytes(at index: Int32) -> [UInt8] {
    var length = 0
    guard let start = lua_tolstring(state, index, &length) else {
      preconditionFailure("a command's argument is neither a string nor a number")
    }
    return Array(UnsafeRawBufferPointer(start: start, count: length))
  }

  private func push(_ value: RESPValue) {
    func pushTable(_ field: String, _ text: String) {
      lua_createtable(state, 0, 1)
      lua_pushstring(state, text)
      lua_setfield(state, -2, field)
    }
    switch value {
    case .integer(let number): lua_pushnumber(state, Double(number))
    case .bulk(let bytes):
      bytes.withUnsafeBytes {
        lua_pushlstring(state, $0.baseAddress?.assumingMemoryBound(to: CChar.self), $0.count)
      }
    case .simple(let text): pushTable("ok", text)
    case .error(let text): pushTable("err", text)
    case .array(let elements):
      lua_createtable(state, Int32(elements.count), 0)
      for (index, element) in elements.enumerated() {
        push(element)
        lua_rawseti(state, -2, Int32(index + 1))
      }
    default: lua_pushboolean(state, 0)
    }
  }

  /// Converts the value on top of the stack, and leaves it there.
  private func reply() -> RESPValue {
    switch lua_type(state, -1) {
    case LUA_TSTRING: return .bulk(bytes(at: -1))
    case LUA_TNUMBER: return .integer(Int64(lua_tonumber(state, -1)))
    case LUA_TBOOLEAN: return lua_toboolean(state, -1) == 0 ? .null : .integer(1)
    case LUA_TTABLE:
      if let text = member({ lua_getfield(state, -1, "err") })?.text { return .error(text) }
      if let text = member({ lua_getfield(state, -1, "ok") })?.text { return .simple(text) }
      var elements: [RESPValue] = []
      while let element = member({ lua_rawgeti(state, -1, Int32(elements.count + 1)) }) {
        elements.append(element)
      }
      return .array(elements)
    default: return .null
    }
  }

  /// Converts the value that `push` puts on the stack. Returns nil for Lua's nil.
  private func member(_ push: () -> Void) -> RESPValue? {
    push()
    defer { lua_settop(state, -2) }
    return lua_type(state, -1) == LUA_TNIL ? nil : reply()
  }
}
