// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover

// Builds the initial files of each host.
extension Blueprint {
  package static let appDirectory = "app"

  private static let units = "/etc/systemd/system"
  private static let addressDropIn = """
    # The server binds this host's address, which may appear late during a boot.
    [Unit]
    Wants=network-online.target
    After=network-online.target
    StartLimitIntervalSec=0

    [Service]
    RestartSec=1

    """

  static func guardDropInPath(of server: Server) -> String {
    "\(units)/\(server.unit).service.d/redis-guard.conf"
  }

  /// The files, still without their passwords.
  func directory() throws(SetupError) -> GeneratedDirectory {
    var manifest = Manifest(isCluster: isCluster, hosts: hosts)
    manifest.addGeneration()
    var bundles: [HostBundle] = []
    for host in hosts { bundles.append(try serverBundle(host, running: manifest.servers)) }
    return GeneratedDirectory(manifest: manifest, bundles: bundles + [try appBundle()])
  }

  private func serverBundle(_ host: String, running servers: [Server]) throws(SetupError)
    -> HostBundle
  {
    var bundle = HostBundle(host: host)
    // With Sentinel, this feature determines the order of the guard's handover.
    try addSettings(isCluster ? [] : Feature.slowNodes.settings, to: &bundle)
    for node in nodes where node.address.host == host {
      let server = server(of: node)
      let dropIn = Templates.guardDropIn.replacing(Server.packaged.path, with: server.path)
        .replacing("redis-server.service.d", with: "\(server.unit).service.d")
      bundle.files[server.path] = nodeFile(node)
      bundle.files[Self.guardDropInPath(of: server)] = dropIn + "\n"
      if isCluster { bundle.files[server.clusterStatePath] = clusterState(of: node) }
    }
    if !isCluster { bundle.files[Server.sentinel.path] = sentinelFile(on: host) }
    for server in servers {
      bundle.files["\(Self.units)/\(server.unit).service.d/address.conf"] = Self.addressDropIn
    }
    return bundle
  }

  func appBundle() throws(SetupError) -> HostBundle {
    var bundle = HostBundle()
    try addSettings(
      Feature.allCases.filter { !$0.isDefault }.flatMap(\.settings)
        + (isCluster ? [("failover.spreadMasters", "true")] : []), to: &bundle)
    bundle.files["\(Self.units)/holdfastd.service.d/servers.conf"] =
      "# The unit itself allows only private networks.\n"
      + "[Service]\nIPAddressAllow=\(hosts.joined(separator: " "))\n"
    return bundle
  }

  /// Adds the file that `holdfast init` would write.
  private func addSettings(_ settings: [(key: String, value: String)], to bundle: inout HostBundle)
    throws(SetupError)
  {
    func login(_ role: SetupRequest.Role) -> SetupRequest.Login {
      SetupRequest.Login(username: "holdfast", passwordFile: bundle.passwordPath(role))
    }
    let role: SetupRequest.Role = isCluster ? .redis : .sentinel
    var request = SetupRequest(addresses: hosts.map { "\(NodeAddress(host: $0, port: role.port))" })
    (request.role, request.isCluster) = (role, isCluster)
    request.redis = login(.redis)
    if !isCluster {
      request.master = Self.masterName
      request.sentinel = login(.sentinel)
    }
    let text = ConfigurationText(
      request: request, target: try Target(request), settings: settings,
      command: "generate")
    bundle.files[bundle.settingsPath] = text.yaml
  }
}
