// SPDX-License-Identifier: Apache-2.0
import Failover
import Settings

/// `redis.addressMap`, which `holdfast init` takes over from the file that it replaces.
struct AddressMap: Sendable {
  /// Advice for a server that was discovered, but does not answer.
  static let hint =
    "Behind NAT, put redis.addressMap in the configuration file and repeat this command with --force."

  private var mappings: [Settings.AddressMapping] = []

  init() {}

  /// Reads the map from a configuration file, which need not exist.
  init(file: String) throws(SetupError) {
    let (map, problem) = Draft.addressMap(file: file)
    if let problem { throw SetupError(problem) }
    mappings = map
  }

  /// The entries as the configuration file has them.
  var entries: [String] { mappings.map { "\($0.announced)=\($0.reachable)" } }

  func reachable(_ address: NodeAddress) -> NodeAddress {
    mappings.first { $0.announced == address }?.reachable ?? address
  }
}
