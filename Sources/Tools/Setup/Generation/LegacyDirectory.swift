// SPDX-License-Identifier: Apache-2.0
import RESP
import Doctor
import Failover
import Settings

/// Reads and upgrades a directory from Holdfast 1.1, which has no manifest.
enum LegacyDirectory {
  /// The subdirectory with a host's original files. 1.1's `install` left no record of them.
  static let originals = "installed-1.1"

  static func manifest(of path: String) throws(SetupError) -> Manifest {
    let app = HostBundle()
    let settings = Draft.read(file: "\(path)/\(app.name)\(app.settingsPath)").0
    let addresses = settings.cluster.addresses + settings.sentinel.addresses
    guard let hosts = try? Blueprint.checked(hosts: addresses.map(\.host)) else {
      throw SetupError("\(path) was not written by 'holdfast generate'. Check --output.")
    }
    var manifest = Manifest(isCluster: settings.cluster.isEnabled, hosts: hosts)
    // A cluster leaves the sentinels' accounts unused.
    manifest.addGeneration()
    let bundle = try HostBundle(directory: "\(path)/\(hosts[0])", host: hosts[0], in: manifest)
    let node = Server.node(port: manifest.nodePorts[0], isCluster: manifest.isCluster)
    for account in manifest.isCluster ? [.admin, .holdfast, .replica] : Manifest.Account.allCases {
      let server = [.holdfastAtSentinels, .sentinelAdmin].contains(account) ? .sentinel : node
      let found: [String] =
        account == .sentinelAdmin
        ? bundle[server].arguments(of: "requirepass")
        : bundle[server].arguments(of: "user \(account.user)").filter { $0.hasPrefix(">") }
          .map { String($0.dropFirst()) }
      guard found.count == 1, splitDirective(found[0]) == found else {
        throw SetupError(
          "\(path)/\(hosts[0])\(server.path) must have the current password of \(account.user), "
            + "in clear text and without spaces or quotes.")
      }
      manifest.passwords[account] = found
    }
    return manifest
  }

  static func keep(_ bundle: HostBundle, in manifest: Manifest, at path: String) throws(SetupError)
  {
    // Record `supervised` as already installed, so that a running server is not restarted for it.
    // The server's unit has evidently set it.
    for (name, text) in supervised(bundle, in: manifest).files {
      let copy = "\(path)/\(bundle.name)/\(originals)\(name)"
      if !FileTree.exists(copy) { try FileTree.write(text, to: copy) }
    }
  }

  /// Adds the servers' newer settings and grants. The daemon's newer features stay opt-in.
  static func upgraded(_ original: HostBundle, in manifest: Manifest) -> HostBundle {
    var bundle = supervised(original, in: manifest)
    for server in bundle.servers(in: manifest) {
      var file = bundle[server]
      for (user, rules) in addedRules(on: server, isCluster: manifest.isCluster)
      where file.lines(of: "user \(user)").last?.contains(rules) == false {
        file.update(user: user, adding: [rules])
      }
      for name in Doctor.lazyFreeParameters where server != .sentinel && !file.keys.contains(name) {
        file.set(name, "yes")
      }
      bundle[server] = file
    }
    return bundle
  }

  private static func supervised(_ original: HostBundle, in manifest: Manifest) -> HostBundle {
    var bundle = original
    for server in bundle.servers(in: manifest) where !bundle[server].keys.contains("supervised") {
      bundle[server].set("supervised", "auto")
    }
    return bundle
  }

  /// Unlike the current rules, these revoke nothing that an operator has granted on the servers.
  private static func addedRules(on server: Server, isCluster: Bool) -> [String: String] {
    guard server != .sentinel else { return ["holdfast": "+sentinel|set"] }
    let current = splitDirective(Doctor.userRules)
    let commands = current.filter { $0.hasPrefix("+") && $0 != "+@all" } + ["+memory"]
    // Outside a selector, Redis rejects a channel pattern for a user who has all channels.
    let channels = current.filter { $0.hasPrefix("&") }.joined(separator: " ")
    let others = isCluster ? [] : ["+config|rewrite", "(+publish +spublish \(channels))"]
    let rules = commands + others + [Doctor.subscriptionRule(in: isCluster ? .cluster : .sentinel)]
    return [
      "holdfast": rules.joined(separator: " "),
      "sentinel": "+failover +client|pause +client|unpause",
    ]
  }
}
