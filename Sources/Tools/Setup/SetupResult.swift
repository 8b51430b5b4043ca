// SPDX-License-Identifier: Apache-2.0
import Doctor
import Glibc
import Settings
import Wording

/// What `holdfast init` has done.
package struct SetupResult {
  /// The configuration file's absolute path.
  package let path: String
  /// Where the previous file was saved.
  package let backup: String?
  /// The socket of a daemon that runs without systemd.
  package let listen: String?
  package let warnings: [String]
  package let recommendation: Recommendation
}

extension SetupRequest {
  private static let serviceUser = "holdfastd"
  /// Redis delays a first sync by five seconds.
  private static let settlingTimeout = Duration.seconds(15)

  private static let hostLossQuestion =
    """
    Host loss detection replaces a master whose host is lost in about a second.
    An app that bypasses Holdfast would then lose writes in short network outages.
    Turn it on only if there is no such app, and give the same answer on every host.
    Turn on host loss detection?
    """

  /// Checks the deployment and writes the configuration. Nothing is written unless the checks pass.
  ///
  /// - Parameter ask: Puts a yes-or-no question to the operator.
  package func run(ask: (String) -> Bool, progress: @escaping (String) -> Void)
    async throws(SetupError) -> SetupResult
  {
    let file = try ConfigurationFile(output, mayReplace: replacesConfiguration)
    var request = self
    request.addressMap = try AddressMap(file: file.path)
    request.previous = PreviousSettings(file: file.path)
    // Only the units read /etc/holdfast, and they provide the socket themselves.
    if listen == nil, !absolutePath(output).hasPrefix("/etc/holdfast/") {
      request.listen = request.previous.socket
    }
    return try await request.write(file, ask: ask, progress: progress)
  }

  private func examine(progress: @escaping (String) -> Void) async throws(SetupError)
    -> (Discovery, DeploymentFacts)
  {
    var discovery = try Discovery(self, progress: progress)
    let servers = try await discovery.run()
    let survey = Survey(
      self, sentinels: discovery.sentinels, redis: discovery.redis, target: discovery.target)
    let facts = try await survey.facts(about: servers)
    return (discovery, facts)
  }

  /// Each attempt discovers the servers again, because a replica may have connected meanwhile.
  private func examineWhenSettled(progress: @escaping (String) -> Void) async throws(SetupError)
    -> (Discovery, DeploymentFacts)
  {
    var (discovery, facts) = try await examine(progress: progress)
    let deadline = ContinuousClock.now + Self.settlingTimeout
    if let step = facts.pendingStep { progress("Waiting for \(step)...") }
    while facts.pendingStep != nil, .now < deadline {
      try? await Task.sleep(for: .milliseconds(500))
      (discovery, facts) = try await examine { _ in }
    }
    return (discovery, facts)
  }

  func recommend(for facts: DeploymentFacts, usesTLS: Bool, ask: (String) -> Bool)
    -> Recommendation
  {
    let usual = Recommendation(facts, request: self, usesTLS: usesTLS)
    guard usual.offersHostLoss, usual.refusals.isEmpty, !isForGuard,
      ask(Self.hostLossQuestion)
    else { return usual }
    var request = self
    request.chosen.insert(.hostLoss)
    return Recommendation(facts, request: request, usesTLS: usesTLS)
  }

  private func write(
    _ file: ConfigurationFile, ask: (String) -> Bool, progress: @escaping (String) -> Void
  ) async throws(SetupError) -> SetupResult {
    let (discovery, facts) = try await examineWhenSettled(progress: progress)
    let recommendation = recommend(for: facts, usesTLS: discovery.target.usesTLS, ask: ask)
    guard recommendation.refusals.isEmpty else { throw SetupError(recommendation.refusalText) }
    let text = ConfigurationText(
      request: self, target: discovery.target, settings: recommendation.settings
    ).yaml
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
      path: absolutePath(output), backup: backup, listen: listen.map(absolutePath),
      warnings: (discovery.warnings + recommendation.warnings).withoutDuplicates + sandboxWarnings
        + permissionWarnings(configuration: file.path)
        + previous.warnings(after: PreviousSettings(file: file.path)),
      recommendation: recommendation)
  }

  /// The files that the configuration names.
  private var namedFiles: [String] {
    let passwords = [Role.sentinel, .redis].filter { !usesCredential($0) }
      .map { login($0).passwordFile }
    return (passwords + [tls.caFile, tls.certificateFile, tls.keyFile]).compactMap { $0 }
  }

  /// Whether the systemd unit keeps the daemon out of the file's directory, whatever its mode.
  private static func isHidden(_ file: String) -> Bool {
    ["home", "root", "run/user", "tmp", "var/tmp", "etc/credstore"]
      .contains { file.hasPrefix("/\($0)/") }
  }

  /// False for a guard's file, which Redis' user reads and `holdfast guard install` checks.
  private var isForService: Bool {
    listen == nil && !isForGuard
  }

  var sandboxWarnings: [String] {
    guard isForService else { return [] }
    return Set(namedFiles).sorted().filter(Self.isHidden).map {
      "The systemd service cannot access \($0). Copy the file to /etc/holdfast, and run "
        + "'holdfast init --force' with the new path."
    }
  }

  /// Names the files that the service's user cannot read, judging by their owner and mode.
  private func permissionWarnings(configuration: String) -> [String] {
    guard isForService, let user = getpwnam(Self.serviceUser)?.pointee else { return [] }
    let files: [String] = Set(namedFiles.filter { !Self.isHidden($0) } + [configuration]).sorted()
    return files.compactMap { file in
      var status = stat()
      guard stat(file, &status) == 0 else { return nil }
      let bit: mode_t =
        status.st_uid == user.pw_uid ? 0o400 : status.st_gid == user.pw_gid ? 0o040 : 0o004
      guard status.st_mode & bit == 0 else { return nil }
      let problem = "The service runs as \(Self.serviceUser), which cannot read \(file)."
      // Redis or its guard may depend on the file's group.
      if status.st_gid != 0, status.st_mode & 0o040 != 0 {
        return "\(problem) Copy it to /etc/holdfast with the group \(Self.serviceUser), and run "
          + "'holdfast init --force' with the new path."
      }
      let quoted = shellQuoted(file)
      return "\(problem) Run: chgrp \(Self.serviceUser) \(quoted) && chmod g+r \(quoted)"
    }
  }
}
