// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import Settings
import Setup
import TestSupport
import Testing

@testable import ServerGuard

@Suite(.realTime) struct BeaconServerTests {
  /// Otherwise a guard whose disk hangs would keep the intact nodes waiting forever.
  @Test func aNodeCountsAsMissingOnceItsBeaconExpires() async throws {
    let (directory, address) = (try TestDirectory(), NodeAddress(host: "127.0.0.1", port: 16_391))
    let node = try NodeFile(path: directory.write("conf", "bind 127.0.0.1\nport 16391"))
    let redis = Settings().redis
    let probe = try ServerAccess.probe(nil, redis.tls, redis.addressMap)
    let (server, servers) = (BeaconServer(), Servers(probe, beacons: probe))
    let beacon = Beacon(disk: DiskState(content: .log), stage: .reading)
    for lifetime: Duration? in [.seconds(600), .zero, nil] {
      try await server.serve(beacon, for: node, lifetime: lifetime)
      let peer = try #require(await servers.peers([address], markAt: nil)[address])
      #expect(peer.beacon == (lifetime == .zero ? nil : beacon))
      #expect(peer.isMissing == (lifetime == .zero) && !peer.isUnreadable)
    }
  }
}
