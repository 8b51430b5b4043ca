// SPDX-License-Identifier: Apache-2.0
import Doctor
import Glibc

/// The contents of the directory that `holdfast generate` writes and updates.
package struct GeneratedDirectory {
  /// What the options of `generate` ask for.
  package struct Changes {
    package var maxMemory: String?
    package var replacement: (old: String, new: String)?
    package var rotatesPasswords = false
    package var enablesTLS = false
    package var renewsCertificates = false
    /// The directory with the operator's certificates.
    package var certificates: String?

    package init() {}
  }

  var manifest: Manifest
  var bundles: [HostBundle]
  var certificates = Certificates()

  package static func create(
    _ path: String, from blueprint: Blueprint, _ changes: Changes, programs: Programs
  ) throws {
    var directory = try blueprint.directory()
    try directory.apply(changes, programs)
    try OutputFile.write(directory.output, toNew: path)
  }

  /// Rebuilds a lost directory from copies of the hosts' `/var/lib/holdfast-install`.
  ///
  /// - Returns: The servers' addresses, and what could not be recovered.
  package static func recover(
    _ path: String, from records: String, _ changes: Changes, programs: Programs
  ) throws -> (hosts: [String], warnings: [String]) {
    guard !FileTree.exists(path) else {
      throw SetupError("\(path) already exists. Move it away, or name another with --output.")
    }
    let recovery = try Recovery(records: records)
    var directory = try recovery.directory()
    var (changes, warnings) = (changes, recovery.warnings)
    if directory.manifest.usesTLS {
      let (hosts, backup) = (directory.manifest.hosts, changes.certificates.take())
      if let step = try directory.certificates.complete(for: hosts, from: backup) {
        warnings.append(step)
      }
    }
    try directory.apply(changes, programs)
    try OutputFile.write(directory.output, toNew: path)
    return (directory.manifest.hosts, warnings)
  }

  /// Writes nothing unless the changes are valid. An interrupted update can be repeated.
  ///
  /// - Returns: The servers' addresses.
  package static func update(_ path: String, _ changes: Changes, programs: Programs) throws
    -> [String]
  {
    guard FileTree.exists(path) else {
      throw SetupError(
        "\(path) does not exist. Name it with --output, or rebuild it with --recover.")
    }
    let lock = try FileTree.lock(path)
    defer { FileTree.unlock(lock) }
    let isLegacy = !FileTree.exists("\(path)/\(Manifest.fileName)")
    let manifest = try isLegacy ? LegacyDirectory.manifest(of: path) : Manifest(directory: path)
    guard manifest.host == nil, manifest.passwords[.admin] != nil else {
      throw SetupError("\(path) has one host's files. Name its parent directory with --output.")
    }
    let bundles = try (manifest.hosts.map { Optional($0) } + [nil]).map {
      try HostBundle(directory: "\(path)/\($0 ?? Blueprint.appDirectory)", host: $0, in: manifest)
    }
    let current = GeneratedDirectory(
      manifest: manifest,
      bundles: isLegacy ? bundles.map { LegacyDirectory.upgraded($0, in: manifest) } : bundles,
      certificates: try Certificates(directory: "\(path)/\(Certificates.directoryName)"))
    var next = current
    next.manifest.revision += 1
    try next.apply(changes, programs)
    if isLegacy {
      // The old passwords must be in a manifest before any file loses them.
      for bundle in bundles { try LegacyDirectory.keep(bundle, in: manifest, at: path) }
      try current.save(to: path)
    }
    try next.save(to: path)
    return next.manifest.hosts
  }

  private mutating func apply(_ changes: Changes, _ programs: Programs) throws {
    if let (old, new) = changes.replacement { try replace(old, with: new) }
    manifest.addRevisionID()
    if changes.rotatesPasswords { manifest.addGeneration() }
    let addsTLS = !manifest.usesTLS && (changes.enablesTLS || changes.certificates != nil)
    if addsTLS { manifest.usesTLS = true }
    if manifest.usesTLS {
      try certificates.update(
        for: manifest.hosts, importing: changes.certificates, renews: changes.renewsCertificates,
        programs)
    } else if changes.renewsCertificates {
      throw SetupError("This deployment has no certificates. Add them with --update --tls.")
    }
    let newest = manifest.newestGeneration
    for index in bundles.indices {
      bundles[index].setPasswords(of: manifest, at: PasswordStage(oldest: newest, used: newest))
      if addsTLS { try bundles[index].enableTLS(in: manifest) }
      if manifest.usesTLS { certificates.add(to: &bundles[index]) }
      guard let size = changes.maxMemory else { continue }
      for node in bundles[index].servers(in: manifest) where node != .sentinel {
        bundles[index][node].set("maxmemory", size)
      }
    }
  }

  private mutating func replace(_ old: String, with new: String) throws(SetupError) {
    guard manifest.hosts.contains(old) else {
      if manifest.retired.contains(old), manifest.hosts.contains(new) { return }
      throw SetupError("\(old) is not one of the hosts: \(manifest.hosts.joined(separator: ", ")).")
    }
    guard old == new || !manifest.hosts.contains(new) else {
      throw SetupError("\(new) is already one of the hosts. Pass the new host's address.")
    }
    manifest.hosts = try Blueprint.checked(hosts: manifest.hosts.map { $0 == old ? new : $0 })
    manifest.replaced = (manifest.replaced + [old, new]).withoutDuplicates
    for index in bundles.indices { bundles[index].replace(address: old, with: new) }
  }

  /// The hosts' manifests come last, because `install` refuses a subdirectory without one.
  private var output: [OutputFile] {
    var files = [OutputFile(path: "hosts", text: manifest.hosts.map { "\($0)\n" }.joined())]
    for account: Manifest.Account in manifest.isCluster ? [.admin] : [.admin, .sentinelAdmin] {
      let password = manifest.password(account, manifest.newestGeneration)
      files.append(OutputFile(path: "\(account.rawValue).password", text: password + "\n"))
    }
    files += certificates.output
    for bundle in bundles {
      files.append(.init(path: "\(bundle.name)/install", text: HostBundle.script, mode: 0o700))
      files += bundle.files.map { OutputFile(path: bundle.name + $0, text: $1) }
    }
    files.append(OutputFile(path: Manifest.fileName, text: manifest.text))
    return files
      + bundles.map {
        OutputFile(path: "\($0.name)/\(Manifest.fileName)", text: manifest.copy(for: $0.host).text)
      }
  }

  private func save(to path: String) throws(SetupError) {
    for bundle in bundles { try FileTree.remove("\(path)/\(bundle.name)/\(Manifest.fileName)") }
    for file in output where (try? FileTree.read("\(path)/\(file.path)")) != file.text {
      try FileTree.write(file.text, to: "\(path)/\(file.path)", mode: file.mode)
    }
    for host in manifest.retired {
      // The legacy files stay, in case the operator has named the wrong host and reverses that.
      for name in ["install", Manifest.fileName, "etc", "var"] {
        try FileTree.remove("\(path)/\(host)/\(name)")
      }
      rmdir("\(path)/\(host)")
    }
  }
}

extension GeneratedDirectory.Changes {
  /// Parses `OLD=NEW`.
  package mutating func setReplacement(_ text: String) throws(SetupError) {
    let words = text.split(separator: "=").map { Blueprint.canonicalIP(String($0)) }
    guard words.count == 2, let old = words[0], let new = words[1],
      old.contains(":") == new.contains(":")
    else {
      throw SetupError("--replace takes two IPv4 or two IPv6 addresses, as in 10.0.0.1=10.0.0.5.")
    }
    replacement = (old, new)
  }
}
