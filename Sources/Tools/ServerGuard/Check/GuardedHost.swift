// SPDX-License-Identifier: Apache-2.0
import Glibc
import Platform
import Setup

/// Installs and checks the guard in the units of this host's nodes. It restarts nothing.
package struct GuardedHost {
  private let programs: Programs
  private let log: (String) -> Void

  package init(programs: Programs, log: @escaping (String) -> Void) throws {
    guard access("/run/systemd/system", F_OK) == 0 else {
      throw GuardError(
        "systemd is not running. In a container, run 'holdfast guard check redis.conf --config "
          + "holdfast.yaml' as Redis' user.")
    }
    guard geteuid() == 0 else { throw GuardError("Run this command as root.") }
    self.programs = programs
    self.log = log
  }

  /// Returns whether all units pass. If `names` is empty, checks the running or enabled units.
  package func check(_ names: [String], isOffline: Bool) throws -> Bool {
    try forEachNode(names) { unit in
      guard unit["NeedDaemonReload"] != "yes" else {
        throw GuardError("The unit's files have changed. Run 'systemctl daemon-reload'.")
      }
      let problem = try unit.hookProblem()
      guard problem == nil, let hook = unit.startHook else {
        throw GuardError("\(problem ?? "") Run 'holdfast guard install'.")
      }
      let options = Self.option(hook.settingsFile) + (isOffline ? ["--offline"] : [])
      try runTrial(of: unit, source: output(["cat", "--", unit.name]), hook.program, options)
      return isOffline ? "The guard's files are usable." : "The guard works."
    }
  }

  /// Changes only the units that pass the check, and returns whether all do.
  package func install(_ names: [String], settingsFile: String?) throws -> Bool {
    _ = try output(["daemon-reload"])
    let sentinels = try units(["*.service"]).filter { $0.kind == .sentinel }.map(\.name)
    return try forEachNode(names) { unit in
      let (file, path) = (try unit.nodeFile(), GuardDropIn.path(for: unit.name))
      let previous = (try? NodeFile.bytes(of: path)).map { String(decoding: $0, as: UTF8.self) }
      guard unit.startHook == nil || previous?.contains(" guard start ") == true else {
        throw GuardError(
          "Another file already runs the guard. Find it with 'systemctl cat \(unit.name)', and "
            + "remove the guard's lines first.")
      }
      let options = Self.option(try Self.settingsFile(of: unit, given: settingsFile))
      let program = try Self.program(for: unit)
      let dropIn = GuardDropIn(
        unit: unit.name, program: program,
        start: [file] + options + (unit.startHook?.options ?? []),
        stop: [file] + options + (unit.stopHook?.options ?? []), sentinels: sentinels,
        laterUnits: unit.laterUnits)
      if let setting = dropIn.lostSetting(of: previous ?? "") {
        throw GuardError("\(path) has a custom \(setting)= line. Move it to another drop-in first.")
      }
      let source = try output(["cat", "--", unit.name]) + "\n" + dropIn.text
      try runTrial(of: unit, source: source, program, options)
      if dropIn.text != previous { try write(dropIn, for: unit) }
      if let problem = try units([unit.name]).first?.hookProblem() {
        throw GuardError("\(problem) A later drop-in overrides \(path), so correct that one.")
      }
      return "The guard works, and runs at the next stop and start."
    }
  }

  private func write(_ dropIn: GuardDropIn, for unit: ServerUnit) throws {
    let backup = try dropIn.write().map { " The previous file is now \($0)." } ?? ""
    log("\(unit.name): Wrote \(GuardDropIn.path(for: unit.name)).\(backup)")
    // The arguments may contain a password.
    for program in unit.earlierStopCommands.compactMap(\.first) {
      log("\(unit.name): The guard replaces the stop command \(program).")
    }
    _ = try output(["daemon-reload"])
  }

  /// Returns nil if an installed guard uses the daemon's settings.
  private static func settingsFile(of unit: ServerUnit, given: String?) throws -> String? {
    if given == nil, let hook = unit.startHook { return hook.settingsFile }
    let directory = try unit.nodeFile().split(separator: "/").dropLast().map { "/\($0)" }.joined()
    let path = given.map(absolutePath) ?? "\(directory)/\(GuardDropIn.settingsName)"
    guard access(path, F_OK) == 0 else {
      throw GuardError("\(path) is missing. Run 'holdfast init ADDRESS... --output \(path)' first.")
    }
    return path
  }

  private static func option(_ settingsFile: String?) -> [String] {
    settingsFile.map { ["--config", $0] } ?? []
  }

  /// Throws the problems that `guard check` finds inside the unit's sandbox, or logs its notes.
  private func runTrial(of unit: ServerUnit, source: String, _ program: String, _ options: [String])
    throws
  {
    let file = try unit.nodeFile()
    let command: [String] = [program, "guard", "check", file] + options
    for word in command where word.contains(where: { $0.isWhitespace || "\"'\\%$;=".contains($0) })
    {
      throw GuardError("\(word) contains a space or a special character. Use another path.")
    }
    let trial = try TrialUnit(
      copying: unit.name, source: source, command: command + unit.checkOptions)
    defer { for path in [trial.path, trial.outputPath] { unlink(path) } }
    for (path, text) in [(trial.path, trial.text), (trial.outputPath, "")] {
      guard createFile(path, Array(text.utf8), mode: 0o600) else {
        throw GuardError("Cannot create \(path): \(String(cString: strerror(errno))).")
      }
    }
    guard try programs.run(["systemctl", "start", "--quiet", trial.name]).status != 0 else {
      let lines = (try? NodeFile.lines(of: trial.outputPath)) ?? []
      for note in lines where note != NodeGuard.successMessage { log("\(unit.name): \(note)") }
      return
    }
    let problems = try NodeFile.lines(of: trial.outputPath).joined(separator: "\n")
    throw GuardError(
      problems.isEmpty
        ? "The guard cannot run in the unit's sandbox. See 'journalctl -u \(trial.name)'."
        : problems)
  }

  private func forEachNode(_ names: [String], _ step: (ServerUnit) throws -> String) throws -> Bool
  {
    let nodes =
      try names.isEmpty
      ? units(["*.service"]).filter { $0.kind == .node && $0.isInUse } : units(names)
    guard !nodes.isEmpty else {
      throw GuardError("Found no running or enabled unit of Redis or Valkey. Name the unit.")
    }
    var haveAllPassed = true
    for unit in nodes {
      do {
        guard unit["LoadState"] == "loaded" else {
          throw GuardError("systemd cannot load the unit (\(unit["LoadState"])). Check its name.")
        }
        guard unit.kind == .node else {
          throw GuardError("ExecStart= does not run a Redis or Valkey node. Name the node's unit.")
        }
        log("\(unit.name): \(try step(unit))")
      } catch {
        haveAllPassed = false
        for line in "\(error)".split(separator: "\n") { log("\(unit.name): \(line)") }
      }
    }
    return haveAllPassed
  }

  private func units(_ patterns: [String]) throws -> [ServerUnit] {
    let properties = "--property=" + ServerUnit.properties.joined(separator: ",")
    return ServerUnit.all(in: try output(["show", "--all", properties, "--"] + patterns))
  }

  private func output(_ arguments: [String]) throws -> String {
    let result = try programs.run(["systemctl"] + arguments)
    guard result.status == 0 else { throw GuardError("'systemctl \(arguments[0])' failed.") }
    return result.output
  }

  /// Redis cannot start without this binary, so it must not be a temporary copy.
  private static func program(for unit: ServerUnit) throws -> String {
    if let installed = unit.startHook?.program, access(installed, X_OK) == 0 { return installed }
    guard let path = realpath("/proc/self/exe", nil) else {
      throw GuardError("Cannot find the holdfast binary, because /proc is not mounted.")
    }
    defer { free(path) }
    let program = String(cString: path)
    guard program.hasPrefix("/usr/") || program.hasPrefix("/opt/") else {
      throw GuardError("\(program) is not in /usr or /opt. Install Holdfast, and run that binary.")
    }
    return program
  }
}
