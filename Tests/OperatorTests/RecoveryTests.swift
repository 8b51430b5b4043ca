// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

@testable import Setup

/// Copies of a generated directory, and `holdfast generate --recover`.
struct RecoveryTests {
  private static let names = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "app"]

  /// Operators copy, update and install at random. The model is the list of each copy's updates.
  @Test(arguments: TestRun.seeds(1...10)) func hostAcceptsOnlyRevisionsDerivedFromTheInstalledOne(
    seed: UInt64
  ) throws {
    var random = SeededGenerator(seed: seed)
    var installed = (manifest: try GeneratedFixture().manifest(), updates: [Int]())
    var copies = [installed, installed, installed]
    var verdicts: Set<Bool> = []
    for step in 0..<200 {
      let index = Int.random(in: copies.indices, using: &random)
      switch Int.random(in: 0..<4, using: &random) {
      case 0: copies[index] = installed
      case 1:
        copies[index].manifest.revision += 1
        copies[index].manifest.addRevisionID()
        if Bool.random(using: &random) { copies[index].manifest.addGeneration() }
        copies[index].updates.append(step)
      default:
        let host: String? = Bool.random(using: &random) ? "10.0.0.2" : nil
        let isAccepted = copies[index].manifest.copy(for: host).follows(
          installed.manifest.copy(for: host))
        #expect(isAccepted == copies[index].updates.starts(with: installed.updates))
        verdicts.insert(isAccepted)
        if isAccepted { installed = copies[index] }
      }
    }
    #expect(verdicts.count == 2)
  }

  @Test(arguments: ["1.1.0", "1.2.0"]) func refusesDivergentCopiesOfADirectoryFromAnEarlierRelease(
    release: String
  )
    throws
  {
    let (first, second) = (
      try GeneratedFixture(release: release), try GeneratedFixture(release: release)
    )
    try first.update { $0.maxMemory = "900mb" }
    for _ in 1...2 { try second.update() }
    for name in Self.names { #expect(try !second.manifest(name).follows(first.manifest(name))) }
  }

  @Test(arguments: [false, true], DirectoryUpdateTests.releases)
  func rebuildsEveryFile(isCluster: Bool, release: String?) throws {
    let fixture = try GeneratedFixture(isCluster: isCluster, release: release)
    try fixture.update { ($0.rotatesPasswords, $0.maxMemory) = (true, "900mb") }
    let installed = try Self.names.map(fixture.record)
    let before = fixture.files.filter {
      !$0.key.contains("/manifest") && !$0.key.contains("/installed-")
    }
    #expect(try fixture.recover().isEmpty)
    #expect(fixture.files.filter { !$0.key.contains("/manifest") } == before)
    for old in installed { #expect(try fixture.manifest(old.name).follows(old)) }
  }

  @Test func bringsOutdatedHostsUpToDate() throws {
    let fixture = try GeneratedFixture()
    var installed = try Self.names.map(fixture.record).dropFirst()
    try fixture.update {
      $0.rotatesPasswords = true
      try $0.setReplacement("10.0.0.1=10.0.0.5")
    }
    installed.append(try fixture.record("10.0.0.5"))
    let before = fixture.files.filter { !$0.key.contains("/manifest") }
    #expect(try fixture.recover().count == 3)
    #expect(fixture.files.filter { !$0.key.contains("/manifest") } == before)
    for old in installed { #expect(try fixture.manifest(old.name).follows(old)) }
  }

  @Test(arguments: [false, true], [nil, "1.2.0"])
  func hostMissingFromRecoveryRefusesItsRegeneratedFiles(isCluster: Bool, release: String?) throws {
    let fixture = try GeneratedFixture(isCluster: isCluster, release: release)
    let missing = try ["10.0.0.3", "app"].map(fixture.manifest)
    for name in Self.names.prefix(2) { _ = try fixture.record(name) }
    #expect(try fixture.recover().count == 2)
    for old in missing { #expect(try !fixture.manifest(old.name).follows(old)) }
    let node = try fixture.bundle("10.0.0.3")[.node(port: 6379, isCluster: isCluster)]
    #expect(node.arguments(of: "bind").first == "10.0.0.3")
    #expect(Census(manifest: try fixture.manifest()).entry(of: "10.0.0.3") != .first)
  }

  @Test(.needsOpenSSL) func keepsCertificatesAndNamesLostKey() throws {
    let fixture = try GeneratedFixture(usesTLS: true)
    for name in Self.names { _ = try fixture.record(name) }
    let before = fixture.files.filter {
      !$0.key.contains("/manifest") && !$0.key.contains("private-ca")
    }
    let retired = try GeneratedFixture(usesTLS: true)
    #expect(throws: SetupError.self) { try fixture.recover(certificates: "\(retired.path)/tls") }
    #expect(try fixture.recover().map { $0.contains("CA's key") } == [true])
    #expect(fixture.files.filter { !$0.key.contains("/manifest") } == before)
  }

  @Test(.needsOpenSSL) func takesOnlyMissingCertificatesFromAnotherDirectory() throws {
    let (fixture, other) = (
      try GeneratedFixture(usesTLS: true), try GeneratedFixture(usesTLS: true)
    )
    for name in Self.names.dropFirst() { _ = try fixture.record(name) }
    let kept = fixture.files["/tls/10.0.0.2.pem"]
    #expect(try fixture.recover(certificates: "\(other.path)/tls").count == 2)
    #expect(fixture.files["/tls/10.0.0.2.pem"] == kept)
    #expect(fixture.files["/tls/10.0.0.1.pem"] == other.files["/tls/10.0.0.1.pem"])
    try fixture.update { $0.renewsCertificates = true }
  }

  @Test func recoveryFailsWithoutAServerRecordOrWithMixedDeployments() throws {
    let (fixture, other) = (try GeneratedFixture(), try GeneratedFixture())
    _ = try (fixture.record("app"), other.record("10.0.0.1"))
    #expect(throws: SetupError.self) { try fixture.recover() }
    try GeneratedFixture.programs.require(["cp", "-r", other.records, fixture.folder.path])
    #expect(throws: SetupError.self) { try fixture.recover() }
    #expect(!FileTree.exists(fixture.path))
  }
}

extension Manifest {
  fileprivate func follows(_ installed: Manifest) -> Bool {
    (try? requireSuccessor(of: installed)) != nil
  }
}

extension GeneratedFixture {
  fileprivate var records: String { "\(folder.path)/records" }

  /// Keeps a subdirectory as `install` would, and returns its manifest.
  fileprivate func record(_ name: String) throws -> Manifest {
    try Self.programs.require(["mkdir", "-p", "\(records)/\(name)"])
    try Self.programs.require(["cp", "-r", "\(path)/\(name)", "\(records)/\(name)"])
    return try manifest(name)
  }

  /// Loses and rebuilds the directory. Returns the warnings.
  fileprivate func recover(certificates: String? = nil) throws -> [String] {
    var changes = GeneratedDirectory.Changes()
    changes.certificates = certificates
    try FileTree.remove(path)
    return try GeneratedDirectory.recover(path, from: records, changes, programs: Self.programs)
      .warnings
  }
}
