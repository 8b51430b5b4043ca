// SPDX-License-Identifier: Apache-2.0
import Failover
import TestSupport
import Testing

@testable import Setup

/// The decisions of `holdfast install`. Tests/Integration/Systemd/walkthrough runs the command.
struct InstallationTests {
  /// Three servers and two app hosts are installed in any order, between rotations and rebuilds.
  @Test(arguments: TestRun.seeds(1...40))
  func passwordsStayValidInAnyOrderOfInstallationAndRotation(seed: UInt64) {
    var random = SeededGenerator(seed: seed)
    var newest = 0
    var hosts = Array(repeating: (newest: 0, stage: PasswordStage(oldest: 0, used: 0)), count: 5)
    func install(_ index: Int, silent: Int? = nil) {
      let reports = (0..<3).filter { $0 != silent }.map {
        PasswordStage.Report(newest: hosts[$0].newest, stage: index < 3 ? hosts[$0].stage : nil)
      }
      let stage = PasswordStage.next(
        after: index == silent ? nil : hosts[index].stage, newest: newest, servers: reports,
        isComplete: silent == nil, apps: index < 3 ? hosts[3...].map(\.stage.used) : [])
      hosts[index] = (newest, stage)
      for server in hosts[..<3] {
        #expect(hosts.allSatisfy { server.stage.oldest...server.newest ~= $0.stage.used })
      }
    }
    for _ in 0..<200 {
      if Int.random(in: 0..<15, using: &random) == 0 { newest += 1 }
      let silent = Int.random(in: 0..<12, using: &random)
      install(.random(in: 0..<5, using: &random), silent: silent < 3 ? silent : nil)
    }
    newest += 1
    for _ in 1...3 { for index in (0..<5).shuffled(using: &random) { install(index) } }
    #expect(hosts[..<3].allSatisfy { $0.stage == PasswordStage(oldest: newest, used: newest) })
  }

  @Test func keepsSentinelStateAndGrantsInRotation() throws {
    let fixture = try GeneratedFixture()
    let old = try fixture.bundle("10.0.0.2")[.sentinel]
    try fixture.update {
      $0.rotatesPasswords = true
      try $0.setReplacement("10.0.0.1=10.0.0.5")
    }
    var bundle = try fixture.bundle("10.0.0.2")
    let manifest = try fixture.manifest()
    bundle.setPasswords(of: manifest, at: PasswordStage(oldest: 0, used: 1))
    let state = "sentinel monitor mymaster 10.0.0.3 6379 1002\nsentinel myid 1\n"
    var live = ServerFile(text: state + "user holdfast on #ab +own\nuser default on #cd +@all\n")
    for change in try DirectiveChange.between(old, bundle[.sentinel]) { change.apply(to: &live) }
    func both(_ account: Manifest.Account) -> [String] {
      [0, 1].map { ">\(manifest.password(account, $0))" }
    }
    #expect(live.text.hasPrefix(state))
    #expect(live.arguments(of: "user holdfast") == ["on"] + both(.holdfastAtSentinels) + ["+own"])
    #expect(
      live.arguments(of: "user default").filter(ServerFile.isPassword) == both(.sentinelAdmin))
    #expect(live.arguments(of: "sentinel sentinel-pass") == [manifest.password(.sentinelAdmin, 1)])
  }

  @Test func translatesChangesForRunningNode() throws {
    let old = ServerFile(text: "user a on >1 +get\nuser b on >1 +get\nreplicaof x 1\nhz 5\n")
    let new = ServerFile(text: "user a on >2 +get +set\nuser b on >1\nsave 1 2\nsave 3 4\n")
    let commands = try DirectiveChange.between(old, new).map { $0.command?.joined(separator: ",") }
    #expect(
      commands == [
        "ACL,SETUSER,a,resetpass,>2,+set", "ACL,SETUSER,b,reset,on,>1", "CONFIG,SET,save,1 2 3 4",
        nil,
      ])
    #expect(throws: SetupError.self) {
      try DirectiveChange.between(old, ServerFile(text: "dir /x"))
    }
  }

  @Test(arguments: [("save \"\"", ""), ("save ''\nsave 3 4", "3 4")])
  func emptySaveDiscardsEarlierLines(added: String, value: String) throws {
    let changes = try DirectiveChange.between(
      ServerFile(text: "save 1 2"), ServerFile(text: "save 1 2\n\(added)"))
    #expect(changes.map(\.command) == [["CONFIG", "SET", "save", value]])
  }

  @Test func reportsProgramThatWasKilled() {
    let error = #expect(throws: (any Error).self) {
      try GeneratedFixture.programs.run(["sh", "-c", "kill -KILL $$"])
    }
    #expect(error.map { "\($0)" } == "sh was killed by signal 9 (Killed).")
  }

  @Test func blankHostAtMastersAddressWaitsForFailover() throws {
    let fixture = try GeneratedFixture()
    var census = Census(manifest: try fixture.manifest())
    let (node, sentinel) = (
      Server.packaged.address(on: "10.0.0.2"), Server.sentinel.address(on: "10.0.0.2")
    )
    func isWaiting() -> Bool {
      if case .wait = census.entry(of: "10.0.0.1") { true } else { false }
    }
    #expect(census.entry(of: "10.0.0.1") == .first)
    census.answers[node] = .init(node: NodeIdentity(role: "slave", runID: "1"), hasData: true)
    let former = Server.packaged.address(on: "10.0.0.1")
    census.answers[sentinel] = .init(
      poll: SentinelPoll(address: sentinel, id: "1", record: nil, master: former))
    #expect(isWaiting())
    census.answers[node]?.node?.role = "master"
    #expect(isWaiting())
    census.answers[sentinel]?.poll?.master = node
    #expect(census.entry(of: "10.0.0.1") == .join([node]))

    try fixture.update { try $0.setReplacement("10.0.0.1=10.0.0.1") }
    census = Census(manifest: try fixture.manifest())
    #expect(isWaiting())
  }

  @Test func blankHostJoinsExistingMastersOrListsReplicasForItsGuard() throws {
    func files(isCluster: Bool, _ masters: [NodeAddress]?) throws -> HostBundle {
      let fixture = try GeneratedFixture(isCluster: isCluster)
      return HostBundle(
        files: try fixture.bundle("10.0.0.1").startingFiles(
          in: fixture.manifest(), joining: masters))
    }
    let masters = [Server.packaged.address(on: "10.0.0.3")]
    #expect(
      try files(isCluster: false, masters)[.packaged].arguments(of: "replicaof") == [
        "10.0.0.3", "6379",
      ])
    #expect(
      try files(isCluster: false, nil)[.sentinel].lines(of: "sentinel known-replica").count == 2)
    #expect(try files(isCluster: true, masters).files.keys.allSatisfy { $0.hasPrefix("/etc/") })
  }

  @Test func emptyReplicaIsListedSoThatItsGuardWaits() throws {
    let fixture = try GeneratedFixture()
    let files = try fixture.bundle("10.0.0.3").startingFiles(in: fixture.manifest(), joining: nil)
    #expect(files[Server.sentinel.path]?.contains("known-replica mymaster 10.0.0.3 6379") == true)
  }

  @Test func noticesUnknownPasswordsAndServers() throws {
    var census = Census(manifest: try GeneratedFixture().manifest())
    let sentinel = Server.sentinel.address(on: "10.0.0.2")
    census.failures[sentinel] = .authentication("the package's sentinel")
    #expect(census.mismatch == nil && census.unmanaged == nil)
    let added = ReplicaRecord(address: Server.packaged.address(on: "10.0.0.9"))
    census.answers[sentinel] = .init(
      poll: SentinelPoll(address: sentinel, id: "1", record: nil, master: nil, replicas: [added]))
    census.answers[Server.packaged.address(on: "10.0.0.2")] = .init(usesUnknownPassword: true)
    #expect(census.mismatch != nil && census.unmanaged == added.address)
  }

  @Test func refusesForeignOrOutdatedFiles() throws {
    let fixture = try GeneratedFixture()
    let first = try fixture.manifest("app")
    try fixture.update()
    let installed = try fixture.manifest("app")
    try installed.requireSuccessor(of: first)
    #expect(throws: SetupError.self) { try first.requireSuccessor(of: installed) }
    let foreign = try GeneratedFixture().manifest("app")
    #expect(throws: SetupError.self) { try foreign.requireSuccessor(of: first) }
  }
}
