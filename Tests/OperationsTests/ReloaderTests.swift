// SPDX-License-Identifier: Apache-2.0
import Gateway
import Proxy
import RESP
import Settings
import Synchronization
import TestSupport
import Testing

@testable import Operations
@testable import Systemd

/// `holdfast reload`, SIGHUP and `systemctl reload`.
struct ReloaderTests {
  /// A reloader of one file, and the settings that it has put to work.
  private struct Rig {
    let folder: TestDirectory
    let live: LiveSettings
    let events = EventLog(Journal(minimumPriority: .debug, capacity: 100) { _ in })
    let troubles = Troubles()
    let applied = Applied()

    final class Applied: Sendable {
      let waits = Mutex<[Int64]>([])
    }

    init(_ yaml: String) throws {
      folder = try TestDirectory()
      live = try LiveSettings(
        file: try folder.write("f.yaml", Self.master + yaml), environment: [:], flags: [])
    }

    private static let master = "redis: {address: '127.0.0.1:6379'}\n"

    func reloader(_ files: [any WatchedFiles] = [], isUsable: Bool = true) -> Reloader {
      Reloader(live: live, events: events, troubles: troubles, files: files) { [applied] settings in
        guard isUsable else { throw UnusableFile(description: "no such group") }
        applied.waits.withLock { $0.append(settings.gateway.proxy.waitMilliseconds) }
      }
    }

    func change(_ yaml: String) throws { try folder.write("f.yaml", Self.master + yaml) }

    var lastEvent: Event? { events.entries(since: 0, count: 1).last?.event.kind }
  }

  @Test func theStatusNamesSettingsThatAreNotInEffect() async throws {
    let rig = try Rig("pool: {workers: 2}\n")
    #expect(rig.live.unapplied.warnings == [])
    try rig.change("pool: {workers: 3}\nfailover: {waitMilliseconds: 7}\n")
    #expect(rig.live.unapplied.needReload == ["failover.waitMilliseconds"])
    _ = await rig.reloader().reload(askedBy: "uid 7")
    var snapshot = Snapshot()
    snapshot.unappliedSettings = rig.live.unapplied
    let warning = "Changes to pool.workers are not in effect yet. Restart holdfastd."
    #expect(snapshot.status.dictionary?["warnings"] == .array([.text(warning)]))
    #expect(Health(snapshot).warnings == [warning])
    try rig.change("pool: {workers: 2}\nfailover: {waitMilliseconds: 7}\n\n")
    #expect(rig.live.unapplied.warnings == [])
  }

  @Test func appliesReloadableSettingsAndListsThoseNeedingRestart() async throws {
    let rig = try Rig("pool: {workers: 2}\n")
    try rig.change("pool: {workers: 3}\nfailover: {waitMilliseconds: 7}\n")
    let answer = await rig.reloader().reload(askedBy: "uid 7").dictionary
    #expect(answer?["changed"]?.elements?.compactMap(\.text) == ["failover.waitMilliseconds"])
    #expect(answer?["needs-restart"]?.elements?.compactMap(\.text) == ["pool.workers"])
    #expect(rig.applied.waits.withLock { $0 } == [7])
    #expect(rig.live.current.gateway.workerCount == 2)
    #expect(rig.lastEvent == .configurationReloaded)
    let event = rig.events.entries(since: 0, count: 1).last?.event
    #expect(event?.message.hasSuffix("requested by uid 7") == true)
  }

  /// Who has edited the file must not read there that it is in force.
  @Test func showsActiveAndPendingValuesSeparately() async throws {
    let rig = try Rig("pool: {workers: 2}\n")
    func line(_ key: String) -> [String?] {
      let lines = (rig.live.answer.elements ?? []).compactMap(\.dictionary)
      let line = lines.first { $0["key"]?.text == key }
      return ["value", "next", "next-after"].map { line?[$0]?.text }
    }
    try rig.change("pool: {workers: 3}\nfailover: {waitMilliseconds: 7}\n")
    #expect(line("pool.workers") == ["2", "3", "restart"])
    #expect(line("failover.waitMilliseconds") == ["15000", "7", "reload"])
    #expect(line("replay") == ["strict", nil, nil])
    _ = await rig.reloader().reload(askedBy: "x")
    #expect(line("pool.workers") == ["2", "3", "restart"], "a reload does not change it")
    #expect(line("failover.waitMilliseconds") == ["7", nil, nil])
    try rig.change("nonsense")
    #expect(line("failover.waitMilliseconds") == ["7", nil, nil], "nobody knows what comes")
  }

  /// The daemon serves on, and would not start again: that must stay in sight.
  @Test func rejectedSettingsAreReportedUntilReloadSucceeds() async throws {
    let rig = try Rig("")
    let reloader = rig.reloader()
    try rig.change("such: 1\n")
    _ = await reloader.reload(askedBy: "x")
    let trouble = try #require(rig.troubles.all.first)
    #expect(trouble.part == "settings" && trouble.text.contains("f.yaml:2: unknown key such"))
    try rig.change("")
    _ = await reloader.reload(askedBy: "x")
    #expect(rig.troubles.all.isEmpty)
  }

  @Test func aBadFileChangesNothing() async throws {
    let rig = try Rig("")
    let before = rig.live.current
    try rig.change("failover: {waitMilliseconds: soon}\n")
    guard case .error(let text) = await rig.reloader().reload(askedBy: "uid 7") else {
      Issue.record("it was taken")
      return
    }
    #expect(text.contains("failover.waitMilliseconds"))
    #expect(rig.applied.waits.withLock { $0 }.isEmpty && rig.live.current == before)
    #expect(rig.lastEvent == .configurationRefused)
  }

  @Test func keepsOldSettingsIfApplyingFails() async throws {
    let rig = try Rig("")
    let before = rig.live.current
    try rig.change("failover: {waitMilliseconds: 7}\n")
    guard case .error = await rig.reloader(isUsable: false).reload(askedBy: "uid 7") else {
      Issue.record("it was taken")
      return
    }
    #expect(rig.live.current == before)
  }

  @Test func aRenewedPasswordIsReadAndNamed() async throws {
    let rig = try Rig("")
    let path = try rig.folder.write("password", "first")
    let password = try ReloadingFiles(
      key: "redis.passwordFile", files: [path], checkInterval: .zero
    ) {
      [folder = rig.folder] in folder.read("password")
    }
    let reloader = rig.reloader([password])
    #expect(await reloader.reload(askedBy: "uid 7").dictionary?["read-again"]?.elements == [])
    try rig.folder.write("password", "second")
    let answer = await reloader.reload(askedBy: "uid 7").dictionary
    #expect(answer?["read-again"]?.elements?.compactMap(\.text) == ["redis.passwordFile"])
    #expect(password.value == "second")
  }

  @Test func aFileThatCannotBeUsedIsRefusedAndTheOldOneKept() async throws {
    let folder = try TestDirectory()
    let path = try folder.write("certificate", "first")
    let kept = try ReloadingFiles(key: "redis.tls", files: [path], checkInterval: .zero) {
      let text = folder.read("certificate")
      guard text != "" else { throw UnusableFile(description: "empty") }
      return text
    }
    try folder.write("certificate", "")
    #expect(throws: UnusableFile.self) { try kept.readAgain() }
    #expect(kept.value == "first")
    try folder.write("certificate", "second")
    #expect(kept.value == "second")
    #expect(throws: UnusableFile.self) {
      _ = try ReloadingFiles(key: "redis.tls", files: [path], checkInterval: .zero) {
        () -> String in
        throw UnusableFile(description: "never")
      }
    }
  }
}
