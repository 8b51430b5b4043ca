// SPDX-License-Identifier: Apache-2.0

/// One host's subdirectory. Updates edit its files instead of writing them again, so that the
/// operator's own changes stay.
struct HostBundle {
  static let certificatePath = "/etc/redis/redis.pem"
  static let keyPath = "/etc/redis/redis.key"

  static let script = """
    #!/bin/sh
    # Applies the files beside this script to this host. It is safe to run again.
    run() {
      /usr/bin/holdfast install "$@"
      status=$?
      [ $status -le 128 ] || echo "$0: holdfast was killed by SIG$(kill -l $status). Run install again." >&2
      return $status
    }
    help=$(run --help) || [ $? -le 128 ] || exit
    if ! echo "$help" | grep -q 'holdfast install'; then
      echo "$0: Install the holdfast package first, or upgrade it. Nothing was changed." >&2
      exit 1
    fi
    run "$(dirname "$0")" "$@"

    """

  /// A server's address; nil for the app hosts.
  var host: String?
  /// The texts by their paths on the host.
  var files: [String: String] = [:]

  var name: String { host ?? Blueprint.appDirectory }
  var directory: String { host == nil ? "/etc/holdfast" : "/etc/redis" }
  var settingsPath: String { directory + (host == nil ? "/holdfastd.yaml" : "/holdfast.yaml") }
  var authorityPath: String { "\(directory)/ca.pem" }

  func passwordPath(_ role: SetupRequest.Role) -> String {
    "\(directory)/\(role.rawValue).password"
  }

  func servers(in manifest: Manifest) -> [Server] { host == nil ? [] : manifest.servers }

  subscript(server: Server) -> ServerFile {
    get { ServerFile(text: files[server.path] ?? "") }
    set { files[server.path] = newValue.text }
  }

  mutating func setPasswords(of manifest: Manifest, at stage: PasswordStage) {
    func used(_ account: Manifest.Account) -> String { manifest.password(account, stage.used) }
    func accepted(_ account: Manifest.Account) -> [String] {
      (stage.oldest...manifest.newestGeneration).map { ">\(manifest.password(account, $0))" }
    }
    files[passwordPath(.redis)] = used(.holdfast) + "\n"
    if !manifest.isCluster { files[passwordPath(.sentinel)] = used(.holdfastAtSentinels) + "\n" }
    for server in servers(in: manifest) {
      var file = self[server]
      var accounts: [Manifest.Account] = [.admin, .holdfast, .replica, .sentinel]
      if server == .sentinel {
        accounts = [.holdfastAtSentinels, .sentinelAdmin]
        file.set("sentinel auth-pass", "\(Blueprint.masterName) \(used(.sentinel))")
        file.set("sentinel sentinel-pass", used(.sentinelAdmin))
        file.set("requirepass", used(.sentinelAdmin))
        // Only a `user default` line can hold two passwords. That line also overrides
        // `requirepass`, and a sentinel adds it when it rewrites its file.
        if manifest.newestGeneration > 0, file.lines(of: "user default").isEmpty {
          file.set("user default", "on ~* &* +@all")
        }
      } else {
        file.set("masterauth", used(.replica))
      }
      for account in accounts { file.update(user: account.user, passwords: accepted(account)) }
      self[server] = file
    }
  }

  mutating func enableTLS(in manifest: Manifest) throws(SetupError) {
    for server in servers(in: manifest) {
      // Clients have passwords. A cluster's bus has none, but always requires a certificate.
      var settings: [(String, String)] = [
        ("port", "0"), ("tls-port", "\(server.port)"), ("tls-replication", "yes"),
        ("tls-cert-file", Self.certificatePath), ("tls-key-file", Self.keyPath),
        ("tls-ca-cert-file", authorityPath), ("tls-auth-clients", "no"),
      ]
      if manifest.isCluster { settings.append(("tls-cluster", "yes")) }
      for (key, value) in settings { self[server].set(key, value) }
    }
    guard let text = files[settingsPath], !text.contains("caFile: \(authorityPath)") else { return }
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
    for role: SetupRequest.Role in manifest.isCluster ? [.redis] : [.sentinel, .redis] {
      let anchor = "passwordFile: \(passwordPath(role))"
      guard let index = lines.firstIndex(where: { $0.drop { $0 == " " }.hasPrefix(anchor) }) else {
        throw SetupError("Cannot add TLS to \(name)\(settingsPath). Restore its line '\(anchor)'.")
      }
      let indent = lines[index].prefix { $0 == " " }
      let added = ["tls:", "  enabled: true", "  caFile: \(authorityPath)"]
      lines.insert(contentsOf: added.map { "\(indent)\($0)" }, at: index)
    }
    files[settingsPath] = lines.joined(separator: "\n")
  }

  /// Both addresses must be of one family.
  mutating func replace(address old: String, with new: String) {
    if host == old { host = new }
    for (path, text) in files {
      // Only nodes.conf has an IPv6 address before a port without brackets.
      let punctuation = old.contains(":") && !path.hasSuffix("/nodes.conf") ? ".:" : "."
      var result = text
      for range in text.ranges(of: old).reversed() {
        let neighbors = text[..<range.lowerBound].suffix(1) + text[range.upperBound...].prefix(1)
        if neighbors.contains(where: { $0.isHexDigit || punctuation.contains($0) }) { continue }
        result.replaceSubrange(range, with: new)
      }
      files[path] = result
    }
  }
}

extension HostBundle {
  init(directory: String, host: String?, in manifest: Manifest) throws(SetupError) {
    self.init(host: host)
    var required = [settingsPath, passwordPath(.redis)]
    if manifest.usesTLS {
      required += [authorityPath] + (host == nil ? [] : [Self.certificatePath, Self.keyPath])
    }
    for server in servers(in: manifest) {
      required.append(server.path)
      if server != .sentinel { required.append(Blueprint.guardDropInPath(of: server)) }
      if manifest.isCluster { required.append(server.clusterStatePath) }
    }
    if let path = required.first(where: { !FileTree.exists(directory + $0) }) {
      throw SetupError("\(directory)\(path) is missing. Copy the whole directory.")
    }
    for path in Set(required + FileTree.paths(in: "\(directory)/etc").map { "/etc\($0)" }) {
      files[path] = try FileTree.read(directory + path)
    }
  }
}
