// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc

/// `holdfast install`: applies one subdirectory of a generated deployment to this host. It makes
/// its checks before it changes anything, and each step can be repeated after an interruption.
package struct Installer {
  enum Role: Equatable {
    case app
    case server(address: String)
  }

  /// Long enough for the servers' own failover.
  static let failoverTime = Duration.seconds(45)
  static let syncTime = Duration.seconds(900)
  static let program = "/usr/bin/holdfast"
  static let daemonUnit = "holdfastd.service"

  let source: String
  let manifest: Manifest
  let role: Role
  var bundle: HostBundle
  let host: DebianHost
  let record: InstallRecord
  let client: DeploymentClient
  /// Whether to go on although other hosts are unhealthy or have old passwords.
  let isForced: Bool
  let log: (String) -> Void
  private var hasBegun = false

  package init(
    directory: String, isForced: Bool, programs: Programs, log: @escaping (String) -> Void
  ) throws {
    guard geteuid() == 0 else { throw SetupError("Run this command as root.") }
    source = absolutePath(directory)
    guard FileTree.exists("\(source)/\(Manifest.fileName)"), FileTree.exists("\(source)/etc") else {
      throw SetupError(
        "\(source) is not a host's complete subdirectory. If 'holdfast generate' was interrupted, "
          + "repeat it. Then copy the whole subdirectory.")
    }
    manifest = try Manifest(directory: source)
    role = manifest.host.map { .server(address: $0) } ?? .app
    bundle = try HostBundle(directory: source, host: manifest.host, in: manifest)
    host = DebianHost(programs: programs, hosts: manifest.hosts)
    record = InstallRecord(of: bundle, from: source)
    client = try DeploymentClient(
      manifest: manifest, authorityFile: manifest.usesTLS ? source + bundle.authorityPath : nil)
    (self.isForced, self.log) = (isForced, log)
  }

  var servers: [Server] { bundle.servers(in: manifest) }
  var otherHosts: [String] { manifest.hosts.filter { role != .server(address: $0) } }
  var units: [String] {
    role == .app ? ["holdfastd.socket", Self.daemonUnit] : servers.map(\.unit)
  }
  /// The files that no server rewrites.
  var staticFiles: [String: String] {
    bundle.files.filter { path, _ in
      path.hasPrefix("/etc/") && !servers.contains { $0.path == path }
    }
  }

  package mutating func run() async throws {
    umask(0o022)
    do {
      try host.require(units: units)
      if case .server(let address) = role { try host.require(address: address) }
      try host.requireNoUntrustedLinks(in: Array(staticFiles.keys) + servers.map(\.path))
      mkdir(InstallRecord.root, 0o700)
      let lock = try FileTree.lock(InstallRecord.root)
      defer { FileTree.unlock(lock) }
      if let installed = try installedManifest() {
        try await update(from: installed)
      } else {
        try await setUpBlankHost()
      }
    } catch {
      let retry =
        "Correct that, run 'holdfast generate --update' after any edit, and install again."
      throw SetupError("\(error) " + (hasBegun ? retry : "Nothing was changed."))
    }
  }

  /// Marks the end of the checks. A server may get new passwords even if the update then fails, so
  /// they are recorded first. If the passwords and the stage are unchanged, nothing is recorded
  /// yet, so that the previous directory can still be installed after a failure.
  mutating func begin(at stage: PasswordStage) throws {
    hasBegun = true
    let installed = record.isUnfinished ? nil : try record.manifest()
    guard installed?.passwords != manifest.passwords || installed?.stage != stage else { return }
    try record.save(manifest, stage: stage)
  }

  /// Returns nil for a blank host, and throws for one that belongs to something else.
  private func installedManifest() throws -> Manifest? {
    if record.isUnfinished { return nil }
    if let installed = try record.manifest(), FileTree.exists(bundle.passwordPath(.redis)) {
      try manifest.requireSuccessor(of: installed)
      return try role != .app && servers.map(\.path).allSatisfy(host.isUnused) ? nil : installed
    }
    let password = try? FileTree.read(bundle.passwordPath(.redis))
    if password?.split(separator: "\n").first == manifest.password(.holdfast, 0)[...],
      record.location(of: bundle.settingsPath) != nil
    {
      // Holdfast 1.1 installed this host.
      var installed = manifest
      installed.stage = PasswordStage(oldest: 0, used: 0)
      return installed
    }
    let paths = Set(bundle.files.keys).union(role == .app ? [] : [Server.packaged.path])
    let used = try paths.sorted().filter { try !host.isUnused($0) }
    guard used.isEmpty else {
      throw SetupError(
        "This host is already configured, but not from this directory. To replace that setup, "
          + "move these files away: \(used.joined(separator: ", ")).")
    }
    return nil
  }

  /// Asks the servers, and throws if they contradict the files.
  func checkedCensus(of hosts: [String], allowsMismatch: Bool) async throws -> Census {
    try await wait(for: hosts, limit: Self.failoverTime) { census in
      if let mismatch = census.mismatch, !allowsMismatch { throw SetupError(mismatch) }
      return census.survivor.map {
        "the replaced host \($0) is still running; shut it down, or reverse the --replace"
      }
    }
  }

  /// Asks the servers until `obstacle` returns nil.
  @discardableResult
  func wait(for hosts: [String], limit: Duration, obstacle: (Census) async throws -> String?)
    async throws -> Census
  {
    let began = ContinuousClock.now
    var logged: Set<String> = []
    while true {
      let census = await client.census(of: hosts)
      guard let reason = try await obstacle(census) else { return census }
      guard .now < began + limit else { throw SetupError("Cannot continue, because \(reason).") }
      if .now > began + .seconds(3), logged.insert(reason).inserted { log("Waiting: \(reason).") }
      try await Task.sleep(for: .seconds(1))
    }
  }

  /// Checks the installed files before a service depends on them.
  func checkFiles() throws {
    try host.systemctl("daemon-reload")
    let nodes = servers.filter { $0 != .sentinel }.map(\.unit)
    let check =
      role == .app
      ? ["config", "check", bundle.settingsPath] : ["guard", "check", "--offline"] + nodes
    try host.programs.require([Self.program] + check)
  }

  /// Starts the services that are not running, and waits for them if the deployment has its
  /// masters.
  func finish(at stage: PasswordStage, masters: [NodeAddress]?) async throws {
    try host.systemctl("enable", units: units)
    switch role {
    case .app:
      try host.systemctl("start", units: units)
      if stage.used > 0, masters != nil {
        // A master rejects writes until a replica follows it.
        try await wait(for: manifest.hosts, limit: Self.failoverTime) { census in
          let isRecorded = try await client.record(generation: stage.used, on: census.masters ?? [])
          return isRecorded ? nil : "no master accepts the record of this host's passwords"
        }
      }
      report(isFinal: stage.used == manifest.newestGeneration)
    case .server(let own):
      // A guard may wait for the other hosts.
      try host.systemctl("start", "--no-block", units: units)
      guard masters != nil else {
        return log("Installed. Starting \(units.joined(separator: " ")).")
      }
      try await joinAndForget(own)
      report(isFinal: stage.oldest == manifest.newestGeneration)
    }
  }

  private func report(isFinal: Bool) {
    if manifest.newestGeneration == 0 { return log("Installed.") }
    log(
      isFinal
        ? "Installed. This host has only the newest passwords."
        : "Installed. The password rotation is unfinished, so run install on every host again.")
  }

  private func joinAndForget(_ own: String) async throws {
    let census = try await wait(for: manifest.hosts, limit: Self.syncTime) { census in
      let steps = census.clusterSteps(for: own)
      // A step fails until the nodes know each other, and the next census then repeats it.
      for step in steps { _ = try? await client.ask(step.command, at: step.node) }
      return census.whyUnready(census.addresses(on: [own]))
        ?? steps.first.map { "\($0.node) needs \($0.command.joined(separator: " "))" }
    }
    // A reset sentinel relearns only the servers that are running.
    guard census.failures.isEmpty, !census.outdatedSentinels.isEmpty else { return }
    func waitForAll() async throws {
      try await wait(for: manifest.hosts, limit: Self.failoverTime) {
        $0.whyUnready($0.addresses(on: manifest.hosts))
      }
    }
    for sentinel in census.outdatedSentinels {
      try await waitForAll()
      try await client.require(["SENTINEL", "RESET", Blueprint.masterName], at: sentinel)
      log("Sentinel \(sentinel) has forgotten the replaced host.")
    }
    try await waitForAll()
  }
}
