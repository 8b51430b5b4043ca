// SPDX-License-Identifier: Apache-2.0
import Failover

// The first installation on a host, in a new deployment or a running one.
extension Installer {
  mutating func setUpBlankHost() async throws {
    let census =
      switch role {
      case .app: try await checkedCensus(of: otherHosts, allowsMismatch: isForced)
      case .server(let own): try await censusForNewServer(at: own)
      }
    let stage = PasswordStage.next(
      after: nil, newest: manifest.newestGeneration,
      servers: census.answers.values.map(\.passwords),
      isComplete: false, apps: [])
    bundle.setPasswords(of: manifest, at: stage)
    let files = bundle.startingFiles(in: manifest, joining: census.masters)

    try record.begin()
    try begin(at: stage)
    switch role {
    case .app: try host.systemctl("stop", Self.daemonUnit)
    case .server:
      // The packages' servers could overwrite the new files, or start with half of them at a boot.
      try host.systemctl("disable", "--now", Server.packaged.unit, units: units)
    }
    for server in servers where manifest.isCluster {
      try host.createDataDirectory(of: server)
      try FileTree.remove(server.clusterStatePath)
    }
    for (path, text) in files {
      let backup = "\(path).~1~"
      if FileTree.exists(path), !FileTree.exists(backup) {
        try host.put(FileTree.read(path), at: backup)
      }
      try host.put(text, at: path)
    }
    for (path, text) in bundle.files { try record.save(text, as: path) }
    try checkFiles()
    try record.finish()
    try await finish(at: stage, masters: census.masters)
  }

  /// Waits for the failover if this host replaces one that ran a master.
  private func censusForNewServer(at own: String) async throws -> Census {
    try host.requireNoUntrustedLinks(in: bundle.files.keys)
    try host.requireNoData()
    let census = try await checkedCensus(of: otherHosts, allowsMismatch: false)
    guard case .wait = census.entry(of: own) else { return census }
    return try await wait(for: otherHosts, limit: Self.failoverTime) { census in
      // Servers that fall silent now do not make this a new deployment.
      if case .wait(let reason) = census.entry(of: own) { return reason }
      return census.masters == nil ? "the other servers have stopped answering" : nil
    }
  }
}

extension HostBundle {
  /// A blank host's files, with the roles in which its servers start.
  ///
  /// - Parameter masters: Nil if the deployment appears to be new.
  func startingFiles(in manifest: Manifest, joining masters: [NodeAddress]?) -> [String: String] {
    guard host != nil else { return files }
    var copy = self
    let name = Blueprint.masterName
    if manifest.isCluster {
      // The generated IDs belong to the replaced nodes.
      for server in manifest.servers where masters != nil {
        copy.files[server.clusterStatePath] = nil
      }
    } else if let master = masters?.first {
      let quorum = self[.sentinel].arguments(of: "sentinel monitor").last ?? "2"
      copy[.packaged].set("replicaof", "\(master.host) \(master.port)")
      copy[.sentinel].set("sentinel monitor", "\(name) \(master.host) \(master.port) \(quorum)")
    } else {
      // The other hosts may be running but unreachable. If the sentinel lists all nodes, the guard
      // compares an empty node with the others before starting it.
      let key = "sentinel known-replica"
      let others = manifest.hosts.dropFirst()
      copy[.sentinel].replace(
        key, with: others.map { "\(key) \(name) \($0) \(Server.packaged.port)" })
    }
    return copy.files
  }
}
