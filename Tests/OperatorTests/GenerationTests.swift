// SPDX-License-Identifier: Apache-2.0
import Failover
import Foundation
import Gateway
import Proxy
import Settings
import TestSupport
import Testing

@testable import Setup

/// `holdfast generate`. Tests/Integration/Systemd/walkthrough installs and runs its files.
struct GenerationTests {
  private static let hosts = ["10.1.0.1", "10.1.0.2", "fd00::3"]

  private func generate(in folder: TestDirectory, isCluster: Bool = false) throws {
    let blueprint = try Blueprint(hosts: Self.hosts, isCluster: isCluster, maxMemory: "1GB")
    try GeneratedDirectory.create(
      "\(folder.path)/out", from: blueprint, .init(), programs: GeneratedFixture.programs)
  }

  @Test func exampleFilesMatchTemplates() throws {
    for (path, template) in [
      "config/redis.conf.example": Templates.node,
      "config/sentinel.conf.example": Templates.sentinel,
      "config/redis-cluster.conf.example": Templates.clusterNode,
      "systemd/examples/redis-guard.conf": Templates.guardDropIn,
    ] {
      if ProcessInfo.processInfo.environment["HOLDFAST_UPDATE_DOCS"] == "1" {
        try (template + "\n").write(toFile: Project.path(path), atomically: true, encoding: .utf8)
      }
      let isCurrent = try Project.text(path) == template + "\n"
      #expect(isCurrent, "\(path): edit Templates.swift, and run with HOLDFAST_UPDATE_DOCS=1")
    }
  }

  @Test(arguments: [false, true]) func writesPrivateCompleteFiles(isCluster: Bool) throws {
    let folder = try TestDirectory()
    try generate(in: folder, isCluster: isCluster)
    for name in try FileManager.default.subpathsOfDirectory(atPath: folder.path) {
      var status = stat()
      #expect(stat("\(folder.path)/\(name)", &status) == 0 && status.st_mode & 0o077 == 0)
      guard name.hasSuffix(".conf") else { continue }
      let lines = folder.read(name).split(separator: "\n").filter { !$0.hasPrefix("#") }
      #expect(!lines.contains { $0.contains("CHANGE-ME") || $0.contains("10.0.0.1") }, "\(name)")
      if name.contains("/etc/redis/") { #expect(lines.contains("supervised auto"), "\(name)") }
      guard name.contains("/etc/redis/redis") else { continue }
      #expect(lines.contains("user default off ~* &* +@all") && lines.contains("maxmemory 1gb"))
    }
    let yaml = folder.read("out/app/etc/holdfast/holdfastd.yaml")
      .replacing(" /etc/", with: " \(folder.path)/out/app/etc/")
    let settings = try Settings.load(
      file: folder.write("f.yaml", yaml), environment: [:], flags: [])
    let addresses = isCluster ? settings.cluster.addresses : settings.sentinel.addresses
    #expect(addresses.map(\.host) == Self.hosts && settings.durability.isInSync)
    #expect(
      settings.failover.spreadsMasters == isCluster && settings.gateway.proxy.closesSubscribers)
  }

  @Test func neverReusesOrReplacesCredentials() throws {
    let folder = try TestDirectory()
    try generate(in: folder)
    let manifest = try Manifest(directory: "\(folder.path)/out")
    let password = try #require(manifest.passwords[.admin]?.first) + "\n"
    #expect(throws: SetupError.self) { try generate(in: folder) }
    #expect(folder.read("out/admin.password") == password)
    #expect(try GeneratedFixture().folder.read("out/admin.password") != password)
  }

  @Test func removesPartialOutputAfterFailure() throws {
    let folder = try TestDirectory()
    let file = OutputFile(path: "a/b", text: "")
    #expect(throws: SetupError.self) {
      try OutputFile.write([file, file], toNew: "\(folder.path)/out")
    }
    #expect(access("\(folder.path)/out", F_OK) != 0)
  }

  @Test(arguments: [
    "", "10.0.0.2", "redis3", "10.0.0.3:6379", "0.0.0.0", "127.0.0.1", "../x", "::3 ::4",
  ])
  func requiresThreeDifferentIPAddresses(third: String) {
    #expect(throws: SetupError.self) {
      try Blueprint(hosts: ["10.0.0.1,10.0.0.2", third], isCluster: false, maxMemory: "1gb")
    }
  }

  @Test(arguments: ["", "2", "0gb", "1.5gb", "1gb\nport 1mb"]) func rejectsInvalidSize(size: String)
  {
    #expect(throws: SetupError.self) {
      try Blueprint(hosts: Self.hosts, isCluster: false, maxMemory: size)
    }
  }
}
