// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import Settings
import TestSupport
import Testing

@testable import Setup
@testable import holdfast

/// A generated directory for the hosts 10.0.0.1 to 10.0.0.3.
struct GeneratedFixture {
  static var programs: Programs { Programs { try Subprocess.run($0) } }

  let folder: TestDirectory
  var path: String { "\(folder.path)/out" }

  /// - Parameter release: The release that wrote the directory; nil for this build.
  init(isCluster: Bool = false, release: String? = nil, usesTLS: Bool = false) throws {
    folder = try TestDirectory()
    if let release {
      let name = "\(release)-\(isCluster ? "cluster" : "sentinel").tar.gz"
      let archive = Project.path("Tests/Integration/Compatibility/Fixtures/generated/\(name)")
      mkdir(path, 0o700)
      try Self.programs.require(["tar", "-xzf", archive, "-C", path])
      return
    }
    var changes = GeneratedDirectory.Changes()
    changes.enablesTLS = usesTLS
    let blueprint = try Blueprint(
      hosts: ["10.0.0.1,10.0.0.2,10.0.0.3"], isCluster: isCluster, maxMemory: "1gb")
    try GeneratedDirectory.create(path, from: blueprint, changes, programs: Self.programs)
  }

  var files: [String: String] {
    Dictionary(uniqueKeysWithValues: FileTree.paths(in: path).map { ($0, folder.read("out\($0)")) })
  }

  func update(_ edit: (inout GeneratedDirectory.Changes) throws -> Void = { _ in }) throws {
    var changes = GeneratedDirectory.Changes()
    try edit(&changes)
    _ = try GeneratedDirectory.update(path, changes, programs: Self.programs)
  }

  func manifest(_ name: String = ".") throws -> Manifest {
    try Manifest(directory: "\(path)/\(name)")
  }

  func bundle(_ host: String) throws -> HostBundle {
    try HostBundle(directory: "\(path)/\(host)", host: host, in: manifest())
  }
}

/// `holdfast generate` on an existing directory.
struct DirectoryUpdateTests {
  static let releases = [nil, "1.1.0", "1.2.0", "1.3.0", "2.0.0"]

  @Test(arguments: [false, true], releases)
  func keepsSecretsAndEdits(isCluster: Bool, release: String?) throws {
    let fixture = try GeneratedFixture(isCluster: isCluster, release: release)
    let node = "/10.0.0.2" + Server.node(port: 6379, isCluster: isCluster).path
    try fixture.folder.write("out\(node)", fixture.folder.read("out\(node)") + "hz 20\n")
    let before = fixture.files
    try fixture.update()
    let after = fixture.files
    for (path, text) in before where !path.hasSuffix("/install") && !path.hasSuffix("/manifest") {
      let (old, new) = (text.split(separator: "\n"), (after[path] ?? "").split(separator: "\n"))
      #expect(new.count >= old.count && zip(old, new).allSatisfy { $1.hasPrefix($0) }, "\(path)")
    }
    for added in ["\nsupervised auto\n", "\nlazyfree-lazy-user-del yes\n", " +restore "] {
      #expect(after[node]?.contains(added) == true)
    }
  }

  @Test(arguments: releases) func rotatesEveryPassword(release: String?) throws {
    let fixture = try GeneratedFixture(release: release)
    let admin = fixture.files["/admin.password"]
    try fixture.update { $0.rotatesPasswords = true }
    let manifest = try fixture.manifest()
    #expect(manifest.password(.admin, 0) + "\n" == admin)
    let current = fixture.files.filter {
      !$0.key.contains("/manifest") && !$0.key.contains("/installed-")
    }
    for account in Manifest.Account.allCases {
      #expect(!current.values.contains { $0.contains(manifest.password(account, 0)) })
      let holders = fixture.files.filter { $1.contains(manifest.password(account, 1)) }.keys
      #expect(holders.contains { $0.hasSuffix(".conf") })
      #expect(
        holders.contains { $0.hasPrefix("/app/") } == Manifest.Account.ofApps.contains(account))
    }
  }

  @Test func replacesAddressEverywhereDespiteInterruption() throws {
    let fixture = try GeneratedFixture(isCluster: true)
    try fixture.update { try $0.setReplacement("10.0.0.2=10.0.0.11") }
    let obstacle = "\(fixture.path)/app/etc/holdfast/.holdfast-new"
    mkdir(obstacle, 0o700)
    #expect(throws: SetupError.self) {
      try fixture.update { try $0.setReplacement("10.0.0.1=10.0.0.200") }
    }
    #expect(throws: SetupError.self) { try fixture.manifest("app") }
    rmdir(obstacle)
    for _ in 1...2 { try fixture.update { try $0.setReplacement("10.0.0.1=10.0.0.200") } }
    let text = fixture.files.filter { !$0.key.hasSuffix("/manifest") }.map { "\($0) \($1)" }
      .joined()
    let words = text.split { !$0.isNumber && $0 != "." }.filter { $0.hasPrefix("10.0.") }
    #expect(Set(words) == ["10.0.0.200", "10.0.0.11", "10.0.0.3"])
  }

  @Test(arguments: ["10.0.0.9=10.0.0.5", "10.0.0.1=10.0.0.2", "10.0.0.1", "10.0.0.1=127.0.0.1"])
  func wrongReplacementChangesNothing(text: String) throws {
    let fixture = try GeneratedFixture(release: "1.1.0")
    let before = fixture.files
    #expect(throws: SetupError.self) { try fixture.update { try $0.setReplacement(text) } }
    #expect(fixture.files == before)
  }

  @Test(arguments: ["..", "app", "10.0.0.1", "missing"])
  func refusesADirectoryThatIsNotAGeneratedDeployment(name: String)
    throws
  {
    let path = try GeneratedFixture().path + "/" + name
    #expect(throws: SetupError.self) {
      try GeneratedDirectory.update(path, .init(), programs: GeneratedFixture.programs)
    }
  }

  @Test(.needsOpenSSL) func givesEachHostOnlyItsOwnKey() throws {
    let fixture = try GeneratedFixture(usesTLS: true)
    let before = fixture.files
    try fixture.update { $0.renewsCertificates = true }
    let files = fixture.files
    #expect(files["/tls/ca.pem"] == before["/tls/ca.pem"])
    let keys = files.filter { !$0.hasPrefix("/tls/") && $1.contains("PRIVATE KEY") }
    #expect(Set(keys.keys) == Set((1...3).map { "/10.0.0.\($0)/etc/redis/redis.key" }))
    #expect(Set(keys.values).subtracting(before.values).count == 3)
    let settings = Draft.read(file: "\(fixture.path)/app/etc/holdfast/holdfastd.yaml").0
    #expect(settings.redis.tls.enabled && settings.sentinel.tls.enabled)
  }

  @Test(.needsOpenSSL, arguments: [true, false]) func renewsAfterChangeOfCA(hasKey: Bool) throws {
    let (issuer, fixture) = (
      try GeneratedFixture(usesTLS: true), try GeneratedFixture(usesTLS: true)
    )
    let oldKey = fixture.files["/tls/private-ca.key"]
    if !hasKey { try FileTree.remove("\(issuer.path)/tls/private-ca.key") }
    try fixture.update { $0.certificates = "\(issuer.path)/tls" }
    guard hasKey else {
      let error = #expect(throws: SetupError.self) {
        try fixture.update { $0.renewsCertificates = true }
      }
      #expect(error?.description.contains("private-ca.pem is no longer in ca.pem") == true)
      return
    }
    try fixture.update { $0.renewsCertificates = true }
    #expect(fixture.files["/tls/previous-ca.key"] == oldKey)
    #expect(fixture.files["/tls/ca.pem"] == issuer.files["/tls/ca.pem"])
    #expect(fixture.files["/tls/10.0.0.1.pem"] != issuer.files["/tls/10.0.0.1.pem"])
  }

  @Test(.needsOpenSSL) func checksOperatorsCertificates() throws {
    let (issuer, fixture) = (try GeneratedFixture(usesTLS: true), try GeneratedFixture())
    try FileTree.remove("\(issuer.path)/tls/private-ca.key")
    try fixture.update { $0.certificates = "\(issuer.path)/tls" }
    let before = fixture.files
    #expect(before["/10.0.0.1/etc/redis/redis.pem"] == issuer.folder.read("out/tls/10.0.0.1.pem"))
    #expect(throws: SetupError.self) { try fixture.update { $0.renewsCertificates = true } }
    // First the key does not match, and then the certificate names another host.
    for suffix in ["key", "pem"] {
      try issuer.folder.write(
        "out/tls/10.0.0.1.\(suffix)", issuer.folder.read("out/tls/10.0.0.2.\(suffix)"))
      #expect(throws: SetupError.self) {
        try fixture.update { $0.certificates = "\(issuer.path)/tls" }
      }
    }
    #expect(fixture.files == before)
  }
}

extension Trait where Self == ConditionTrait {
  /// `Tests/run` installs `openssl`, so there its absence is a failure.
  static var needsOpenSSL: Self {
    .enabled(
      if: TestRun.isScheduled || (try? Subprocess.run(["openssl", "version"]))?.status == 0,
      "needs openssl: install it, or use Tests/run")
  }
}
