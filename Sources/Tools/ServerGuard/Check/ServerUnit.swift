// SPDX-License-Identifier: Apache-2.0

/// A systemd service, as `systemctl show` describes it with all of its drop-ins applied.
struct ServerUnit {
  enum Kind { case node, sentinel, other }

  static let properties: [String] = [
    "Id", "LoadState", "ActiveState", "UnitFileState", "NeedDaemonReload", "Type", "ExecStart",
    "ExecStartPre", "ExecStop", "TimeoutStartUSec", "Before", "After",
  ]

  private let lines: [Substring]

  static func all(in output: String) -> [ServerUnit] {
    output.split(separator: "\n\n").map { ServerUnit(lines: $0.split(separator: "\n")) }
      .sorted { $0.name < $1.name }
  }

  subscript(property: String) -> String { values(property).first.map { String($0) } ?? "" }

  var name: String { self["Id"] }

  var isInUse: Bool {
    !["inactive", "failed"].contains(self["ActiveState"]) || self["UnitFileState"] == "enabled"
  }

  var kind: Kind {
    let program = server.first?.split(separator: "/").last ?? ""
    guard program.hasPrefix("redis") || program.hasPrefix("valkey") else { return .other }
    if program.hasSuffix("-sentinel") || server.contains("--sentinel") { return .sentinel }
    return program.hasSuffix("-server") ? .node : .other
  }

  func nodeFile() throws -> String {
    guard let path = server.dropFirst().first, path.hasPrefix("/") else {
      throw GuardError("ExecStart= must name Redis' configuration file by its absolute path.")
    }
    return path
  }

  /// The options of `guard check` that describe the ``ServerCommand``. Values can be secret, so
  /// only names are passed.
  var checkOptions: [String] {
    let variables: [String] = server.filter { $0.hasPrefix("$") }.map { word in
      word.filter { $0.isLetter || $0.isNumber || $0 == "_" }
    }
    return ServerCommand.directives(in: server).map { "--server-directive=\($0)" }
      + variables.filter { !$0.isEmpty }.map { "--server-variable=\($0)" }
      + (self["Type"] == "notify" ? ["--must-notify"] : [])
  }

  /// The units that start after this one.
  var laterUnits: [String] { self["Before"].split(separator: " ").map { String($0) } }

  /// The command line of `guard start` or `guard stop`.
  struct Hook {
    let program: String
    private(set) var nodeFile: String?
    private(set) var settingsFile: String?
    /// Such as `--wait forever`.
    private(set) var options: [String] = []

    init?(_ command: [String]) {
      guard command.count > 3, command[0].hasSuffix("holdfast"), command[1] == "guard" else {
        return nil
      }
      program = command[0]
      var words = command.dropFirst(3).flatMap { $0.split(separator: "=", maxSplits: 1) }
        .map { String($0) }[...]
      while let word = words.popFirst() {
        if word == "--config" {
          settingsFile = words.popFirst()
        } else if word.hasPrefix("-") {
          options += [word, words.popFirst() ?? ""]
        } else {
          nodeFile = word
        }
      }
    }
  }

  var startHook: Hook? { commands("ExecStartPre").lazy.compactMap(Hook.init).first }
  var stopHook: Hook? { commands("ExecStop").lazy.compactMap(Hook.init).first }

  /// The commands that would run before a handover.
  var earlierStopCommands: [[String]] { Array(commands("ExecStop").prefix { Hook($0) == nil }) }

  /// Why the unit would not run the guard correctly; nil if it would.
  func hookProblem() throws -> String? {
    guard let start = startHook, let stop = stopHook else { return "The guard is not installed." }
    let file = try nodeFile()
    guard start.nodeFile == file, stop.nodeFile == file else {
      return "Redis reads \(file), but the guard reads another file."
    }
    guard start.settingsFile == stop.settingsFile else {
      return "The guard's start and stop use different settings."
    }
    let words: [String] = earlierStopCommands.joined().map { $0.lowercased() }
    if words.contains(where: { $0.hasSuffix("kill") || $0.contains("shutdown") }) {
      return "The unit's own ExecStop= stops Redis before the handover."
    }
    if let other = self["After"].split(separator: " ").first(where: { laterUnits.contains("\($0)") }
    ) {
      return "The unit is ordered both before and after \(other), so a boot would skip one of them."
    }
    return self["TimeoutStartUSec"] == "infinity"
      ? nil : "TimeoutStartSec= would interrupt the guard's wait."
  }

  private var server: [String] { commands("ExecStart").first ?? [] }

  private func values(_ property: String) -> [Substring] {
    lines.filter { $0.hasPrefix("\(property)=") }.map { $0.dropFirst(property.count + 1) }
  }

  /// Parses `{ path=... ; argv[]=... ; ignore_errors=no ... }`, which has lost any quotes.
  private func commands(_ property: String) -> [[String]] {
    values(property).compactMap { value in
      guard let start = value.firstRange(of: "argv[]=")?.upperBound,
        let end = value[start...].firstRange(of: " ; ignore_errors=")?.lowerBound
      else { return nil }
      return value[start..<end].split(separator: " ").map { String($0) }
    }
  }
}
