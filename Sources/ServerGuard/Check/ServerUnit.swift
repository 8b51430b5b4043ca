// SPDX-License-Identifier: Apache-2.0

/// A systemd service, as `systemctl show` describes it with all of its drop-ins applied.
struct ServerUnit {
  enum Kind { case node, sentinel, other }

  static let properties: [String] = [
    "Id", "LoadState", "ActiveState", "UnitFileState", "NeedDaemonReload", "Type", "ExecStart",
    "ExecStartPre", "ExecStop", "TimeoutStartUSec",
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

  /// The names of Redis' options, and the variables that may contain more. Values can be secret.
  var serverOptions: [String] { server.filter { $0.hasPrefix("--") || $0.hasPrefix("$") } }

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
    return self["TimeoutStartUSec"] == "infinity"
      ? nil : "TimeoutStartSec= would interrupt the guard's wait."
  }

  /// Without a start timeout, a node that never reports its readiness would start forever.
  func readinessProblem(_ node: NodeFile) -> String? {
    guard self["Type"] == "notify",
      !["auto", "systemd"].contains(node["supervised"]?.lowercased()),
      !serverOptions.contains(where: { $0 == "--supervised" || $0.hasPrefix("$") })
    else { return nil }
    return "The unit has Type=notify, and would never become ready. Add 'supervised auto' to "
      + "\(node.path)."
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
