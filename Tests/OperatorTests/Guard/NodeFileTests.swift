// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Testing

@testable import ServerGuard

@Suite final class NodeFileTests {
  private let path = "/tmp/holdfast-node-file-\(UInt64.random(in: 0...UInt64.max))"

  deinit {
    unlink(path)
    unlink(path + ".inc")
  }

  private func file(_ text: String, suffix: String = "") throws -> NodeFile {
    let descriptor = open(path + suffix, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
    defer { close(descriptor) }
    try #require(write(descriptor, text, text.utf8.count) == text.utf8.count)
    return try NodeFile(path: path + suffix)
  }

  @Test func theLastDirectiveWinsAcrossIncludes() throws {
    _ = try file("  SLAVEOF 10.0.0.1 6379\r\ndir \"/a b/\\xc3\\xa9\"\r\n", suffix: ".inc")
    let node = try file("dir /old\ninclude \(path).in*\n#replicaof no one")
    #expect(node.isReplica && node.inDataDirectory("nodes.conf") == "/a b/é/nodes.conf")
    #expect(try !file("include \(path).inc\nreplicaof no one").isReplica)
  }

  @Test(arguments: [88, 1000])
  func looksForDataInTheFileThatRedisLoads(byteCount: Int) throws {
    _ = try file(String(repeating: "#", count: byteCount), suffix: ".inc")
    let snapshots = "dir \(path).missing\ndbfilename \(path).inc\n"
    let appendOnly = snapshots + "appendonly yes\n"
    func isEmpty(_ text: String) throws -> Bool {
      DataFiles(of: try file(text)).state.content == .empty
    }
    #expect(try isEmpty(snapshots) == (byteCount == 88))
    #expect(try isEmpty(appendOnly + "appendfilename \(path).inc") == (byteCount == 88))
    #expect(try isEmpty(appendOnly))
    #expect(try !isEmpty(snapshots + "save ''"))
  }

  @Test func splitsAQuotedListAsRedisDoes() throws {
    let node = try file("bind \"10.0.0.1 -::1\"\nslaveof '10.0.0.2 7000'\nsave '\"\"'\ndir 'a b'")
    #expect(node.boundHosts.map(\.host) == ["10.0.0.1", "::1"] && !node.savesSnapshots)
    #expect(node.master == NodeAddress(host: "10.0.0.2", port: 7000))
    #expect(node.inDataDirectory("c") == "./a b/c")
  }

  @Test func rejectsACycleAndASentinelsFile() {
    #expect(throws: GuardError.self) { try self.file("include \(self.path)") }
    #expect(throws: GuardError.self) { try self.file("sentinel monitor m 10.0.0.1 6379 2") }
  }

  @Test func theMarkKeepsACustomTitleAndIsRenewedInPlace() throws {
    try file(#"proc-title-template 'a "b" {port}'"#).mark(at: 7)
    try NodeFile(path: path).mark(at: 1_700_000_000)
    let title = try NodeFile(path: path)[GuardMark.parameter]
    #expect(title == #"a "b" {port} holdfast-guard@1700000000"#)
    #expect(try NodeFile.lines(of: path).count == 2)
  }

  @Test func successorMarkIsRemovedAtTheNextStart() throws {
    try file("proc-title-template x").mark(at: 7)
    try NodeFile(path: path).mark(at: 8, isSuccessor: true)
    #expect(
      try NodeFile(path: path)[GuardMark.parameter]?.hasSuffix("08 holdfast-successor") == true)
    try NodeFile(path: path).mark(at: 1_700_000_000)
    #expect(try NodeFile(path: path)[GuardMark.parameter] == "x holdfast-guard@1700000000")
  }

  @Test func removesReplicaOfFromIncludedFiles() throws {
    _ = try file("SLAVEOF 10.0.0.1 6379\r\n", suffix: ".inc")
    try file("include \(path).inc\nreplicaof 10.0.0.2 6379").removeReplicaOf()
    #expect(try !NodeFile(path: path).isReplica)
  }

  @Test func appendsAfterALineWithoutAnEnding() throws {
    try file("port 7000").appendReplicaOf(NodeAddress(host: "10.0.0.2", port: 6379))
    let node = try NodeFile(path: path)
    #expect(node["port"] == "7000" && node["replicaof"] == "10.0.0.2")
    #expect(throws: GuardError.self) { try node.appendReplicaOf(NodeAddress(host: "a\"", port: 1)) }
  }

  @Test(arguments: [
    ("", "127.0.0.1:6379", true), ("", "127.0.0.1:6380", false), ("", "203.0.113.9:6379", false),
    ("bind 127.0.0.2", "127.0.0.1:6379", false), ("port 0\ntls-port 7", "127.0.0.1:7", true),
    ("replica-announce-ip 203.0.113.9\nreplica-announce-port 7", "203.0.113.9:7", true),
  ])
  func recognizesItsAddress(text: String, address: String, isOwn: Bool) throws {
    let address = try #require(NodeAddress.parse(address))
    #expect(try file(text).isOwn(address) == isOwn)
  }
}
