// SPDX-License-Identifier: Apache-2.0
import Failover

extension Settings {
  /// An entry of `redis.addressMap`.
  package struct AddressMapping: Sendable, Equatable {
    package let announced: NodeAddress
    package let reachable: NodeAddress
  }
}

extension Format where Value == Settings.AddressMapping {
  static var addressMapping: Format {
    Format(
      "announced-host:port=reachable-host:port, such as 172.17.0.2:6379=10.0.0.1:7001",
      type: "string", text: { "\($0.announced)=\($0.reachable)" }
    ) { text in
      let sides = text.split(separator: "=", omittingEmptySubsequences: false)
      guard sides.count == 2, let announced = NodeAddress(written: String(sides[0])),
        let reachable = NodeAddress(written: String(sides[1]))
      else { return nil }
      return Settings.AddressMapping(announced: announced, reachable: reachable)
    }
  }
}
