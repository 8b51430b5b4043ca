// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

@testable import Gateway

struct ClusterIdentityFileTests {
  private static let ids = ["a", "b"].map { String(repeating: $0, count: 40) }
  /// Format 1, which every later version must read.
  private static let text = """
    holdfast-cluster 1
    master \(ids[0]) [fd00::1]:7000
    node \(ids[1]) -
    name redis.example:6379
    seed 10.0.0.1:7000
    end

    """
  private static var identity: ClusterIdentity {
    var identity = ClusterIdentity(
      nodes: [
        .init(id: ids[0], address: NodeAddress(host: "fd00::1", port: 7000), ownsSlots: true),
        .init(id: ids[1], address: nil, ownsSlots: false),
      ], names: [NodeAddress(host: "redis.example", port: 6379)])
    identity.seeds = [NodeAddress(host: "10.0.0.1", port: 7000)]
    return identity
  }

  @Test func theLatestIdentityIsKept() async throws {
    let folder = try TestDirectory()
    let file = ClusterIdentityFile(try StateDirectory(folder.path))
    #expect(try file.load() == nil)
    file.save(ClusterIdentity(nodes: [Self.identity.nodes[0]], names: [])) { _ in }
    file.save(Self.identity) { _ in }
    await file.flush()
    #expect(try file.load() == Self.identity)
    let bytes = StateFile(path: "\(folder.path)/cluster-identity").read(bytesMax: 1000) ?? []
    #expect(String(decoding: bytes, as: UTF8.self) == Self.text)
  }

  @Test func aDamagedOrNewerFileIsRejectedAsAWhole() throws {
    let folder = try TestDirectory()
    let file = ClusterIdentityFile(try StateDirectory(folder.path))
    var texts: [String] = (0..<Self.text.count - 1).map { String(Self.text.prefix($0)) }
    for (old, new) in [("cluster 1", "cluster 2"), ("master", "node"), ("aa ", " "), (":7000", "")]
    {
      texts.append(Self.text.replacing(old, with: new))
    }
    for text in texts {
      _ = try folder.write("cluster-identity", text)
      #expect(throws: ClusterIdentityFile.Problem.self, "\(text)") { try file.load() }
    }
  }
}
