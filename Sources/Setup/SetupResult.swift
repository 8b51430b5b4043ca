// SPDX-License-Identifier: Apache-2.0
import Glibc
import Settings
import Wording

/// What `holdfast init` has done.
package struct SetupResult {
  /// The configuration file's absolute path.
  package let path: String
  /// Where the previous file was saved.
  package let backup: String?
  package let warnings: [String]
}

extension SetupRequest {
  private static let serviceUser = "holdfastd"

  /// Checks the deployment and writes the configuration. Nothing is written unless the checks pass.
  package func run(progress: @escaping (String) -> Void) async throws(SetupError) -> SetupResult {
    let file = try ConfigurationFile(output, mayReplace: replacesConfiguration)
    var discovery = try Discovery(self, progress: progress)
    try await discovery.run()
    let text = ConfigurationText(request: self, target: discovery.target).yaml
    let backup = try file.write(text) { temporary in
      let isService = usesCredential(.sentinel) || usesCredential(.redis)
      do throws(SettingsError) {
        _ = try Settings.load(
          file: temporary,
          environment: isService ? ["CREDENTIALS_DIRECTORY": "/etc/credstore"] : [:],
          flags: [])
        return nil
      } catch {
        let problems = error.description.replacing(temporary, with: file.path)
        return SetupError("The daemon would reject this configuration:\n\(problems)")
      }
    }
    return SetupResult(
      path: absolutePath(output), backup: backup,
      warnings: discovery.warnings + permissionWarnings(configuration: file.path))
  }

  /// Names the files that the service's user cannot read, judging by their owner and mode.
  private func permissionWarnings(configuration: String) -> [String] {
    guard listen == nil, let user = getpwnam(Self.serviceUser)?.pointee else { return [] }
    let passwords = [Role.sentinel, .redis].filter { !usesCredential($0) }
      .map { login($0).passwordFile }
    let files = passwords + [tls.caFile, tls.certificateFile, tls.keyFile, configuration]
    return Set(files.compactMap { $0 }).sorted().filter { file in
      var status = stat()
      guard stat(file, &status) == 0 else { return false }
      let bit: mode_t =
        status.st_uid == user.pw_uid ? 0o400 : status.st_gid == user.pw_gid ? 0o040 : 0o004
      return status.st_mode & bit == 0
    }.map {
      "The service runs as \(Self.serviceUser), which cannot read \($0). Run: "
        + "chgrp \(Self.serviceUser) \(shellQuoted($0)) && chmod g+r \(shellQuoted($0))"
    }
  }
}
