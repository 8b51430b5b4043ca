// SPDX-License-Identifier: Apache-2.0

/// A temporary service that runs one command with the user, environment and sandbox of another.
struct TrialUnit {
  /// The name prefixes of the settings to copy. Other settings could harm the running node: when a
  /// unit stops, systemd deletes its `RuntimeDirectory=` and `PIDFile=`.
  private static let copied: [String] = [
    "User", "Group", "SupplementaryGroups", "Environment", "PassEnvironment", "UnsetEnvironment",
    "WorkingDirectory", "RootDirectory", "Private", "Protect", "Restrict", "ReadOnly", "ReadWrite",
    "Inaccessible", "ExecPaths", "NoExecPaths", "BindPaths", "BindReadOnlyPaths",
    "TemporaryFileSystem", "SystemCall", "Capability", "AmbientCapabilities", "NoNewPrivileges",
    "MemoryDenyWriteExecute", "LockPersonality", "ProcSubset", "IPAddress", "NetworkNamespacePath",
    "LoadCredential", "SetCredential", "ImportCredential", "AppArmorProfile", "SELinuxContext",
  ]
  /// systemd would change the owner of these directories, so they are only made writable.
  private static let writableRoots: [String: String] = [
    "StateDirectory": "/var/lib", "ConfigurationDirectory": "/etc", "CacheDirectory": "/var/cache",
    "RuntimeDirectory": "/run",
  ]

  let name: String
  /// Receives the command's output.
  let outputPath: String
  let text: String

  var path: String { "/run/systemd/system/\(name)" }

  /// - Parameter source: The other unit's files, as `systemctl cat` prints them.
  init(copying unit: String, source: String, command: [String]) throws {
    for name in ["DynamicUser", "PermissionsStartOnly"] {
      let value = Self.settings(in: source).last { $0.key == name }?.value ?? ""
      if ["1", "yes", "true", "on"].contains(value.filter { !$0.isWhitespace }.lowercased()) {
        throw GuardError("With \(name)=, the guard cannot be tested as Redis' user. Remove it.")
      }
    }
    let stem = unit.dropLast(".service".count)
    let prefix = stem.prefix { $0 != "@" }
    let own = "holdfast-guard-check-\(UInt32.random(in: 0...UInt32.max))"
    // With the same instance name, `%i` keeps its meaning.
    (name, outputPath) = (own + unit.dropFirst(prefix.count), "/run/\(own).out")
    let settings: [String] = Self.settings(in: source).flatMap { key, value -> [String] in
      let value = value.replacing("%n", with: unit).replacing("%N", with: stem)
        .replacing("%p", with: prefix)
      if let root = Self.writableRoots[key] {
        return value.split(separator: " ").map { "ReadWritePaths=-\(root)/\($0)" }
      }
      return Self.copied.contains { key.hasPrefix($0) } ? ["\(key)=\(value)"] : []
    }
    text = """
      [Unit]
      Description=Check of the guard for \(unit)
      DefaultDependencies=no
      CollectMode=inactive-or-failed

      [Service]
      Type=oneshot
      TimeoutStartSec=60
      StandardOutput=file:\(outputPath)
      StandardError=inherit
      ExecStart=\(command.joined(separator: " "))
      \(settings.joined(separator: "\n"))

      """
  }

  private static func settings(in source: String) -> [(key: String, value: String)] {
    let lines = source.split(separator: "\n").map { $0.drop(while: \.isWhitespace) }
      .filter { $0.first != "#" && $0.first != ";" }
    return lines.joined(separator: "\n").replacing("\\\n", with: " ").split(separator: "\n")
      .compactMap { line in
        guard let sign = line.firstIndex(of: "=") else { return nil }
        return (
          String(line[..<sign].prefix { !$0.isWhitespace }), String(line[sign...].dropFirst())
        )
      }
  }
}
