// SPDX-License-Identifier: Apache-2.0
import Failover

// A further installation, which applies what has changed in the generated directory.
extension Installer {
  mutating func update(from installed: Manifest) async throws {
    let addsTLS = try manifest.usesTLS && !hasTLS()
    if addsTLS { try await requireNoUnencryptedServer() }
    // A guard that closes its connections can look like a failed handshake.
    let census = try await checkedCensus(of: manifest.hosts, allowsMismatch: isForced || addsTLS)
    let stage = try await nextStage(after: installed.stage, census)
    bundle.setPasswords(of: manifest, at: stage)
    let files = try changedStaticFiles()
    let pending = record.pending.union(files.keys)
    let certificates = [bundle.authorityPath, HostBundle.certificatePath]
    let renews = !pending.isDisjoint(with: certificates)
    guard certificates.contains(where: { files[$0] == nil }) || addsTLS || isForced else {
      throw SetupError(
        "The other hosts may not trust the new certificate yet. Install a ca.pem with both CAs "
          + "everywhere first, or use --force.")
    }
    let changes = try servers.map(changes)
    if servers.first == .sentinel, !changes[0].isEmpty || renews {
      try await requireOthersReady(toRestart: .sentinel)
    }

    try begin(at: stage)
    // Skip the check while TLS is being added: the guard's file disagrees with the nodes' files
    // until those have TLS too.
    try put(files, isChecked: !addsTLS || role == .app)
    try record.save(pending: pending)
    for (path, text) in staticFiles { try record.save(text, as: path) }
    switch role {
    case .app: try reloadDaemon(for: pending)
    case .server(let own):
      try await reconfigureServers(on: own, changes, renews: renews, waits: census.masters != nil)
    }
    for (path, text) in bundle.files { try record.save(text, as: path) }
    try record.save(pending: [])
    try record.save(manifest, stage: stage)
    try await finish(at: stage, masters: census.masters)
  }

  private func hasTLS() throws -> Bool {
    try record.location(of: bundle.authorityPath) != nil
      && servers.allSatisfy {
        try ServerFile(text: record.text(of: $0.path) ?? "").keys.contains("tls-port")
      }
  }

  private func reloadDaemon(for paths: Set<String>) throws {
    guard !paths.isEmpty, try host.isActive(Self.daemonUnit) else { return }
    try host.systemctl(paths.allSatisfy(isCredential) ? "reload" : "restart", Self.daemonUnit)
  }

  private func requireNoUnencryptedServer() async throws {
    let census = try await DeploymentClient(manifest: manifest, authorityFile: nil)
      .census(of: manifest.hosts)
    guard let address = census.answers.keys.first else { return }
    throw SetupError(
      "\(address) runs without TLS, and could not reach servers that use it. Stop Redis on all "
        + "servers first; see guides/changes.md in the manual.")
  }

  private func nextStage(after installed: PasswordStage?, _ census: Census) async throws
    -> PasswordStage
  {
    var current = installed
    // An app host that has missed a rotation must catch up even while a server is down.
    if role == .app, let used = installed?.used, used < manifest.newestGeneration,
      await client.isRejected(generation: used)
    {
      current = nil
    }
    var obstacle = census.failures.keys.first.map { "\($0) does not answer" }
    if !isForced, let server = census.unmanaged {
      obstacle = "\(server) is not generated. Change its passwords by hand, and use --force"
    }
    func next(apps: [Int]) -> PasswordStage {
      .next(
        after: current, newest: manifest.newestGeneration,
        servers: census.answers.values.map(\.passwords), isComplete: obstacle == nil,
        apps: apps)
    }
    if let current, let obstacle, current.oldest != manifest.newestGeneration {
      log("The password rotation cannot advance, because \(obstacle).")
    }
    let unhindered = next(apps: [])
    guard role != .app, !isForced, unhindered.oldest != current?.oldest else {
      return unhindered
    }
    let apps = try await client.appGenerations(in: census)
    for (app, generation) in apps where generation < unhindered.oldest {
      log("The old passwords stay valid until app/install has run on \(app).")
    }
    return next(apps: Array(apps.values))
  }

  private func isCredential(_ path: String) -> Bool {
    [".password", ".pem", ".key"].contains { path.hasSuffix($0) }
  }

  /// The new texts, with the edits that were made on this host.
  private func changedStaticFiles() throws -> [String: String] {
    var changed: [String: String] = [:]
    for (path, text) in staticFiles {
      let isRecorded = try record.text(of: path) == text
      if !FileTree.exists(path) || isCredential(path) && !isRecorded {
        changed[path] = text
      } else if !isRecorded {
        changed[path] = try host.merge(
          into: path, old: record.location(of: path) ?? "/dev/null", new: source + path)
      }
    }
    return changed
  }

  /// Restores the previous files if the daemon or the guard rejects the new ones.
  private func put(_ files: [String: String], isChecked: Bool) throws {
    guard !files.isEmpty else { return }
    let previous = try files.keys.filter(FileTree.exists).map { ($0, try FileTree.read($0)) }
    let before = try host.settings(at: bundle.settingsPath)
    do {
      for (path, text) in files { try host.put(text, at: path) }
      try isChecked ? checkFiles() : host.systemctl("daemon-reload")
    } catch {
      for path in Set(files.keys).subtracting(previous.map(\.0)) { try FileTree.remove(path) }
      for (path, text) in previous { try host.put(text, at: path) }
      try host.systemctl("daemon-reload")
      throw SetupError(
        "\(error) The new files are in \(source). This host keeps its previous ones.")
    }
    log("Updated \(files.keys.sorted().joined(separator: ", ")).")
    let keys = before.keys(differingFrom: try host.settings(at: bundle.settingsPath))
    if !keys.isEmpty { log("Changed \(keys.joined(separator: ", ")) in \(bundle.settingsPath).") }
  }
}
