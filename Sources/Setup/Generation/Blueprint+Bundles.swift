// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover

// Where a Debian host keeps each file, and which units use it.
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

  /// Creates a directory with a subdirectory for each server, and one for all app hosts.
  package func write(to directory: String) throws(SetupError) {
    var files = [OutputFile(path: "admin.password", text: passwords.admin + "\n")]
    if !isCluster {
      files.append(.init(path: "sentinel-admin.password", text: passwords.betweenSentinels + "\n"))
    }
    for host in hosts { files += try serverBundle(host).output(in: host) }
    files += try appBundle().output(in: Self.appDirectory)
    try OutputFile.write(files, toNew: directory)
  }

  private func serverBundle(_ host: String) throws(SetupError) -> HostBundle {
    var bundle = HostBundle(role: .server(address: host))
    // With Sentinel, these features determine the order of the guard's handover.
    try addSettings(
      to: &bundle, in: "/etc/redis", named: "holdfast.yaml", .redis,
      features: isCluster ? [] : [.slowNodes, .durability])
    for node in nodes where node.address.host == host {
      let unit = isCluster ? "redis-server@\(node.address.port)" : "redis-server"
      let path = isCluster ? "/etc/redis/redis-\(node.address.port).conf" : "/etc/redis/redis.conf"
      let dropIn = Templates.guardDropIn.replacing("/etc/redis/redis.conf", with: path)
        .replacing("redis-server.service.d", with: "\(unit).service.d")
      bundle.units.append(unit)
      bundle.add(path, .redis, nodeFile(node))
      bundle.add("\(Self.units)/\(unit).service.d/redis-guard.conf", .everyone, dropIn + "\n")
      guard isCluster else { continue }
      bundle.dataDirectories.append(dataDirectory(of: node))
      bundle.add("\(dataDirectory(of: node))/nodes.conf", .redis, clusterState(of: node))
    }
    if !isCluster {
      bundle.units.append("redis-sentinel")
      bundle.add("/etc/redis/sentinel.conf", .redis, sentinelFile(on: host))
    }
    for unit in bundle.units {
      bundle.add("\(Self.units)/\(unit).service.d/address.conf", .everyone, Self.addressDropIn)
    }
    return bundle
  }

  private func appBundle() throws(SetupError) -> HostBundle {
    var bundle = HostBundle(role: .app, units: ["holdfastd.socket", "holdfastd.service"])
    try addSettings(
      to: &bundle, in: "/etc/holdfast", named: "holdfastd.yaml", .daemon,
      features: Feature.recommended(for: isCluster ? .cluster : .sentinel))
    bundle.add(
      "\(Self.units)/holdfastd.service.d/servers.conf", .everyone,
      "# The unit itself allows only private networks.\n"
        + "[Service]\nIPAddressAllow=\(hosts.joined(separator: " "))\n")
    return bundle
  }

  /// Adds the file that `holdfast init` would write, and the password files that it names.
  private func addSettings(
    to bundle: inout HostBundle, in directory: String, named name: String,
    _ access: HostBundle.Access, features: [Feature]
  ) throws(SetupError) {
    func login(_ role: SetupRequest.Role, _ password: String) -> SetupRequest.Login {
      let path = "\(directory)/\(role.rawValue).password"
      bundle.add(path, access, password + "\n")
      return SetupRequest.Login(username: "holdfast", passwordFile: path)
    }
    let role: SetupRequest.Role = isCluster ? .redis : .sentinel
    var request = SetupRequest(addresses: hosts.map { "\(NodeAddress(host: $0, port: role.port))" })
    (request.role, request.isCluster) = (role, isCluster)
    request.redis = login(.redis, passwords.holdfastAtNodes)
    if !isCluster {
      request.master = Self.masterName
      request.sentinel = login(.sentinel, passwords.holdfastAtSentinels)
    }
    let text = ConfigurationText(
      request: request, target: try Target(request), features: features,
      extras: isCluster && !features.isEmpty ? [("failover.spreadMasters", "true")] : [],
      command: "generate")
    bundle.add("\(directory)/\(name)", access, text.yaml)
  }
}
