// SPDX-License-Identifier: Apache-2.0
import Doctor
import Platform

/// Rebuilds a generated directory from the records that `install` keeps on the hosts.
struct Recovery {
  private struct Record {
    let path: String
    let manifest: Manifest
  }

  /// The newest first.
  private let records: [Record]
  /// Unlike an app host, a server has every account's passwords.
  private let newestServer: Record

  /// - Parameter directory: Each of its subdirectories is a copy of one host's records.
  init(records directory: String) throws(SetupError) {
    var found: [Record] = []
    for host in Directory.names(in: directory) {
      for path in InstallRecord.finished(in: "\(directory)/\(host)") {
        found.append(Record(path: path, manifest: try Manifest(directory: path)))
      }
    }
    records = found.sorted { $0.manifest.revision > $1.manifest.revision }
    // A copy with more revisions may still have missed a rotation.
    let servers = records.filter { $0.manifest.host != nil }
    guard
      let newest = servers.max(by: { $0.manifest.newestGeneration < $1.manifest.newestGeneration })
    else {
      throw SetupError(
        "\(directory) has no server's record. Copy the contents of each host's "
          + "\(InstallRecord.root) into a separate subdirectory of it.")
    }
    newestServer = newest
    for record in records where !record.manifest.isSameDeployment(as: newest.manifest) {
      throw SetupError("\(record.path) and \(newest.path) are from different deployments.")
    }
  }

  /// The servers' addresses, and nil for the app hosts.
  private var hosts: [String?] { newestServer.manifest.hosts + [nil] }

  var warnings: [String] {
    let latest = records[0]
    let missing = hosts.filter { records(of: $0).isEmpty }.map { host in
      let origin = host == nil ? "the default settings" : "another server's settings"
      return
        "Found no record for \(HostBundle(host: host).name)/, so it has \(origin), and is only "
        + "for a blank host. Restore your edits in it, or repeat the recovery with that record."
    }
    let differing = hosts.flatMap(records(of:)).filter {
      $0.manifest.revision != latest.manifest.revision
        || $0.manifest.history.last != latest.manifest.history.last
    }
    return missing
      + differing.map {
        "\($0.path) has an earlier or different update than \(latest.path). Check the settings "
          + "in \($0.manifest.name)/ before you install it."
      }
  }

  func directory() throws(SetupError) -> GeneratedDirectory {
    var manifest = newestServer.manifest
    (manifest.host, manifest.stage) = (nil, nil)
    manifest.revision = records[0].manifest.revision + 1
    var directory = GeneratedDirectory(manifest: manifest, bundles: [])
    for host in hosts {
      let own = records(of: host)
      let bundle: HostBundle
      if let record = own.first {
        bundle = try self.bundle(of: record)
      } else if let host {
        bundle = try substitute(for: host)
        // Marked as a replacement, the host only joins the deployment, and never starts with the
        // role or node IDs of the server whose files it copies.
        directory.manifest.replaced = (directory.manifest.replaced + [host]).withoutDuplicates
      } else {
        bundle = try defaultAppBundle()
      }
      // A host whose record is missing refuses these files, and so keeps its settings.
      directory.manifest.histories[bundle.name] =
        own.isEmpty
        ? [Manifest.unknownOrigin] : own.reversed().flatMap(\.manifest.history).withoutDuplicates
      directory.certificates.collect(from: bundle)
      directory.bundles.append(bundle)
    }
    // During a change of the CA, the newest server has the current ca.pem.
    directory.certificates.collect(from: try bundle(of: newestServer))
    return directory
  }

  private func records(of host: String?) -> [Record] { records.filter { $0.manifest.host == host } }

  /// A host's files, with the addresses and TLS that it may have missed.
  private func bundle(of record: Record) throws(SetupError) -> HostBundle {
    let (own, current) = (record.manifest, newestServer.manifest)
    var bundle = try HostBundle(directory: record.path, host: own.host, in: own)
    for (old, new) in zip(own.hosts, current.hosts) where old != new {
      bundle.replace(address: old, with: new)
    }
    if current.usesTLS, !own.usesTLS { try bundle.enableTLS(in: current) }
    return bundle
  }

  private func substitute(for host: String) throws(SetupError) -> HostBundle {
    var bundle = try bundle(of: newestServer)
    (bundle.files[HostBundle.certificatePath], bundle.files[HostBundle.keyPath]) = (nil, nil)
    // Swaps the two addresses. The placeholder must look like an address of the same IP version.
    let (donor, placeholder) = (bundle.name, randomToken() + (host.contains(":") ? ":0" : ""))
    for (old, new) in [(host, placeholder), (donor, host), (placeholder, donor)] {
      bundle.replace(address: old, with: new)
    }
    return bundle
  }

  private func defaultAppBundle() throws(SetupError) -> HostBundle {
    let manifest = newestServer.manifest
    var bundle = try Blueprint(
      hosts: manifest.hosts, isCluster: manifest.isCluster, maxMemory: Blueprint.defaultMaxMemory
    ).appBundle()
    if manifest.usesTLS { try bundle.enableTLS(in: manifest) }
    return bundle
  }
}
