// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Settings
import TestSupport
import Testing
import Wording

@testable import Setup

/// The parts of `holdfast init` that need no server.
struct SetupTests {
  private static let configuration = "redis:\n  address: 127.0.0.1:1\n"

  @Test(
    arguments: [
      (["a", "b:1", "a"], "a:26379 b:1", nil, nil, 0, false),
      (["a:1,[::1]:2"], "a:1 [::1]:2", nil, nil, 0, false),
      (["rediss+sentinel://a,b/main/2"], "a:26379 b:26379", .sentinel, "main", 2, true),
      (["redis+sentinel://a"], "a:26379", .sentinel, nil, 0, false),
      (["redis://a:1", "redis://b:2"], "a:1 b:2", nil, nil, 0, false),
      (["rediss://a/3"], "a:6379", nil, nil, 3, true), (["a"], "a:26379", nil, nil, 0, false),
      (["sentinel://a/2;sentinel://b/2"], "a:26379 b:26379", .sentinel, nil, 2, false),
      (["redis-sentinel://a,b:1/2#main"], "a:26379 b:1", .sentinel, "main", 2, false),
      (["rediss-sentinel://a?sentinelMasterId=m"], "a:26379", .sentinel, "m", 0, true),
      (["redis+sentinel://a,b/7"], "a:26379 b:26379", .sentinel, "7", 0, false),
      (["a:1,b:2/main"], "a:1 b:2", .sentinel, "main", 0, false),
      (["a:1,b:2,serviceName=main"], "a:1 b:2", .sentinel, "main", 0, false),
      (["[('a', 1), ('b', 2)]"], "a:1 b:2", nil, nil, 0, false),
      (["[[::1]:1, [::2]]"], "[::1]:1 [::2]:26379", nil, nil, 0, false),
      (["redis+cluster://a,b"], "a:6379 b:6379", .redis, nil, 0, false),
    ] as [([String], String, SetupRequest.Role?, String?, Int, Bool)])
  func addressesAreReadAsTheDaemonReadsThem(
    given: [String], addresses: String, role: SetupRequest.Role?, master: String?, database: Int,
    usesTLS: Bool
  ) throws {
    let target = try Target(SetupRequest(addresses: given))
    #expect(target.addresses.map(\.description).joined(separator: " ") == addresses)
    #expect(target.role == role && target.master == master)
    #expect(target.database == database && target.usesTLS == usesTLS)
  }

  @Test(arguments: [
    "redis://:hunter2@a", "redis://a?password=hunter2", "hunter2://a", "a:hunter2", "", ",",
    "a,password=hunter2", "redis://a/1,redis://b/2", "redis://a,rediss://b", "main/a:1,b:2",
  ]) func aBadAddressIsNotQuoted(address: String) throws {
    let error = try #require(throws: SetupError.self) {
      try Target(SetupRequest(addresses: [address]))
    }
    #expect(error.description.hasPrefix("The address") && !error.description.contains("hunter2"))
  }

  @Test func aPasswordInPlaceOfItsFileIsNotQuoted() throws {
    let error = try #require(throws: SetupError.self) {
      try Prober(.redis, login: .init(passwordFile: "hunter2"), tls: nil)
    }
    #expect(!error.description.contains("hunter2"))
  }

  @Test(arguments: [
    ("/tmp/password", 1), ("/etc/credstore/other", 1), ("/etc/credstore/redis-password", 0),
    ("/etc/holdfast/password", 0),
  ]) func aFileOutsideTheSandboxGetsAWarning(path: String, count: Int) {
    var request = SetupRequest(addresses: ["a"])
    request.redis.passwordFile = path
    #expect(request.sandboxWarnings.count == count)
    request.listen = "/tmp/holdfast.sock"
    #expect(request.sandboxWarnings.isEmpty)
  }

  @Test(arguments: ["main", "null", "no", "0123", "a#b", "a:", "*x", "[x]", "'q'", "\"q\\", "{é}"])
  func valuesSurviveQuoting(name: String) throws {
    let folder = try TestDirectory()
    var request = SetupRequest(addresses: ["[::1]:1", "b:2"])
    request.master = name
    request.redis = .init(username: name, passwordFile: try folder.write("a: \(name) #", "secret"))
    let yaml = ConfigurationText(request: request, target: try Target(request)).yaml
    let settings = try Settings.load(
      file: folder.write("f.yaml", yaml), environment: [:], flags: [])
    #expect(settings.sentinel.master == name && settings.redis.username == name)
    #expect(settings.redis.passwordFile == request.redis.passwordFile)
    #expect(settings.sentinel.addresses.map(\.description) == ["[::1]:1", "b:2"])
  }

  @Test func theAddressMapOfTheReplacedFileIsKept() throws {
    let folder = try TestDirectory()
    var request = SetupRequest(addresses: ["a:1", "b:2"])
    request.master = "main"
    request.addressMap = try AddressMap(
      file: folder.write("old.yaml", "redis:\n  addressMap: ['[::2]:1=b:2']\n"))
    #expect(request.addressMap.reachable(NodeAddress(host: "::2", port: 1)).description == "b:2")
    let yaml = ConfigurationText(request: request, target: try Target(request)).yaml
    #expect(try AddressMap(file: folder.write("new.yaml", yaml)).entries == ["[::2]:1=b:2"])
    let invalid = try folder.write("invalid.yaml", "redis:\n  addressMap: [a]\n")
    #expect(throws: SetupError.self) { try AddressMap(file: invalid) }
  }

  @Test func addressWithoutPortMayBeSentinelOrRedis() throws {
    #expect(try Target(SetupRequest(addresses: ["a", "b"])).defaultPorts == [26379, 6379])
  }

  @Test func unreachableStrayWordIsRejected() throws {
    let target = try Target(SetupRequest(addresses: ["a:1", "mymastr"]))
    try target.checkUnreachable(target.addresses[0])
    #expect(throws: SetupError.self) { try target.checkUnreachable(target.addresses[1]) }
  }

  @Test func aSystemdCredentialIsNotNamedAsAFile() throws {
    var request = SetupRequest(addresses: ["a", "b"])
    request.redis = .init(passwordFile: "/etc/credstore/redis-password")
    let target = try Target(request)
    #expect(!ConfigurationText(request: request, target: target).yaml.contains("passwordFile"))
    request.listen = "/tmp/s"
    #expect(ConfigurationText(request: request, target: target).yaml.contains("passwordFile"))
  }

  @Test(arguments: [configuration, "misspelled: 1\n", "{ not YAML", "log:\n  level: info\n"])
  func aConfigurationIsNotReplacedWithoutForce(text: String) throws {
    let path = try TestDirectory().write("f.yaml", text)
    let error = try #require(throws: SetupError.self) {
      try ConfigurationFile(path, mayReplace: false)
    }
    #expect(error.description.contains("--force"))
  }

  @Test func thePackagedExampleIsReplaced() throws {
    let folder = try TestDirectory()
    let example = try Project.text("config/holdfastd.yaml")
    let file = try ConfigurationFile(try folder.write("f.yaml", example), mayReplace: false)
    _ = try file.write("new") { _ in nil }
    #expect(folder.read("f.yaml") == "new" && folder.read("f.yaml.bak") == example)
  }

  @Test func replacingKeepsOwnerModeLinkAndEveryBackup() throws {
    let folder = try TestDirectory()
    let path = try folder.write("f.yaml", Self.configuration, mode: 0o640)
    let (user, group) = geteuid() == 0 ? (uid_t(60001), gid_t(60002)) : (geteuid(), getegid())
    try #require(chown(path, user, group) == 0 && symlink(path, "\(folder.path)/link") == 0)
    for text in ["second", "third"] {
      _ = try ConfigurationFile("\(folder.path)/link", mayReplace: true).write(text) { _ in nil }
    }
    #expect(
      ["f.yaml.bak", "f.yaml.bak.2", "f.yaml"].map(folder.read)
        == [Self.configuration, "second", "third"])
    for name in [path, path + ".bak"] {
      var status = stat()
      try #require(stat(name, &status) == 0)
      #expect(status.st_mode & 0o777 == 0o640 && status.st_uid == user && status.st_gid == group)
    }
  }

  @Test func aRejectedConfigurationLeavesNoFiles() throws {
    let folder = try TestDirectory()
    let file = try ConfigurationFile(folder.write("f.yaml", Self.configuration), mayReplace: true)
    var temporary = ""
    #expect(throws: SetupError.self) {
      try file.write("new") {
        temporary = $0
        return SetupError("invalid")
      }
    }
    #expect(folder.read("f.yaml") == Self.configuration)
    #expect(!temporary.isEmpty && access(temporary, F_OK) != 0)
  }

  @Test func aFileThatAppearsMeanwhileIsKept() throws {
    let folder = try TestDirectory()
    let file = try ConfigurationFile("\(folder.path)/f.yaml", mayReplace: false)
    #expect(throws: SetupError.self) {
      try file.write("new") { _ in
        _ = try? folder.write("f.yaml", Self.configuration)
        return nil
      }
    }
    #expect(folder.read("f.yaml") == Self.configuration)
  }

  @Test(arguments: [("", "not a regular file"), ("/missing/f.yaml", "Create the directory")])
  func anUnusableOutputIsExplained(suffix: String, text: String) throws {
    let path = try TestDirectory().path + suffix
    let error = try #require(throws: SetupError.self) {
      try ConfigurationFile(path, mayReplace: true)
    }
    #expect(error.description.contains(text))
  }

  @Test func pathsAreQuotedForTheShell() {
    #expect(shellQuoted("/tmp/a.yaml") == "/tmp/a.yaml")
    #expect(shellQuoted("/tmp/it's $x") == #"'/tmp/it'\''s $x'"#)
  }
}
