// SPDX-License-Identifier: Apache-2.0
import Doctor
import Gateway
import Proxy
import Settings

extension Settings {
  /// The commands that apps can send to Redis, except for help texts.
  var appCommands: [AppCommand] {
    let specs: [CommandSpec] = CommandTable.standard.specs
    let paths: [[Substring]] = specs.map { $0.name.split(separator: "|") }
    let containers: Set<String> = Set(paths.filter { $0.count > 1 }.map { String($0[0]) })
    return zip(specs, paths).compactMap { spec, path -> AppCommand? in
      guard !containers.contains(spec.name), path.last != "HELP", reachesRedis(spec) else {
        return nil
      }
      return AppCommand(
        path.joined(separator: " "), argumentCount: max(0, abs(Int(spec.arity)) - path.count),
        setting: setting(needing: spec.name))
    }
  }

  private func reachesRedis(_ spec: CommandSpec) -> Bool {
    switch spec.route {
    // Scripts run Redis' own `KEYS`.
    case .pass, .pinned, .pinnedOnly, .local(.keys): true
    case .refused: commands.profile == .permissive || setting(needing: spec.name) != nil
    case .local, .session, .forbidden: false
    }
  }

  private func setting(needing name: String) -> String? {
    if commands.open.contains(name) { return "commands.allow" }
    if name == "CONFIG|SET", gateway.proxy.areKeyspaceEventsOpen {
      return "commands.keyspaceEvents"
    }
    return name == "RESTORE" && cluster.renamesAcrossSlots ? "cluster.renameAcrossSlots" : nil
  }
}
