// SPDX-License-Identifier: Apache-2.0
import Glibc
import Sessions
import Synchronization
import Testing

@testable import Gateway

/// What stays denied across a restart is read back as it was written, by the daemon alone, without
/// ids.
@Suite struct RevocationFileTests {
  private let path = "/tmp/holdfast-denials-\(getpid())-\(UInt32.random(in: 0...UInt32.max))"
  private static let hash = Array("s:\(String(repeating: "0f", count: 32))".utf8)

  private static let epoch = PendingRevocation.Epoch(
    user: Array("a b:c".utf8), former: [], current: [1, 255])

  @Test func keepsPostponedCommands() {
    defer { unlink(path) }
    let user = Array("a b:c".utf8)
    let commands: [PendingRevocation.Postponed] = [
      .kill(user: user, handle: Array("0123456789abcdef01234567".utf8)), .logoutAll(user: user),
    ]
    let revocations = commands.map { command in
      var revocation = PendingRevocation(members: [])
      revocation.postponed = command
      return revocation
    }
    let file = RevocationFile(path: path)
    #expect(file.save(revocations) == .saved)
    #expect(file.load() == revocations)
  }

  @Test func readsWhatItWrote() {
    defer { unlink(path) }
    var handles = PendingRevocation(members: [Self.hash], epoch: Self.epoch)
    handles.handlesAlone = ["0123456789abcdef01234567"]
    let revocations = [
      PendingRevocation(members: [Self.hash, Array("s:".utf8) + [0, 255, 10]]),
      PendingRevocation(members: [], epoch: Self.epoch), handles,
      PendingRevocation(
        members: [],
        epoch: PendingRevocation.Epoch(user: [1], former: [2], current: [3], spared: Self.hash)),
    ]
    let file = RevocationFile(path: path)
    #expect(file.load() == [])
    #expect(file.save(revocations) == .saved)
    #expect(file.load() == revocations)
    var status = stat()
    #expect(lstat(path, &status) == 0 && status.st_mode & 0o777 == 0o600)
    #expect(file.save([]) == .saved)
    #expect(file.load() == [])
  }

  @Test(arguments: [true, false])
  func neverWritesUsableSessionIDs(hasPlainIDs: Bool) {
    defer { unlink(path) }
    let (session, key) = (Self.hash, Array("k1:PHPREDIS_SESSION:cookie".utf8))
    let revocation = PendingRevocation(
      members: [session, key], epoch: Self.epoch, hasPlainIDs: hasPlainIDs)
    let file = RevocationFile(path: path)
    #expect(file.save([revocation]) == .saved)
    let left = file.load()
    #expect(left.first?.members == (hasPlainIDs ? [] : [session]))
    #expect(left.first.map { Set($0.handles) } == Set(revocation.handles), "they stay denied here")
    #expect(left.first?.epoch == Self.epoch, "which ends them for all hosts")
  }

  /// Without the user, a restarted daemon could not look up the handle.
  @Test func theUserOfAnAttachedKeyIsKept() {
    defer { unlink(path) }
    var revocation = PendingRevocation(members: [Array("k1:PHPREDIS_SESSION:cookie".utf8)])
    revocation.user = Array("a b".utf8)
    let file = RevocationFile(path: path)
    #expect(file.save([revocation]) == .saved)
    #expect(file.load() == [revocation.withoutIDs])
    #expect(file.load().first?.isRetryable == true)
  }

  @Test func sizeLimitKeepsNewestRevocations() {
    defer { unlink(path) }
    let revocations = (0..<20).map { PendingRevocation(members: [Self.hash + [UInt8($0)]]) }
    let line = RevocationFile.line(revocations[0]).line.count
    var file = RevocationFile(path: path)
    file.bytesMax = 19 + 5 * line
    #expect(file.save(revocations) == .savedWithout(15))
    #expect(file.load() == Array(revocations.suffix(5)))
    // One that alone is too large keeps what makes it certain, and as much as there is room for.
    let many = PendingRevocation(members: (0..<50).map { Self.hash + [$0] }, epoch: Self.epoch)
    guard case .savedWithout(let count) = file.save([many]) else {
      return #expect(Bool(false), "all were saved")
    }
    let left = file.load()
    #expect(
      left.first?.epoch == Self.epoch && left.first?.members == Array(many.members[..<(50 - count)])
    )
  }

  @Test func largeRevocationDoesNotEvictOthers() {
    defer { unlink(path) }
    let victim = PendingRevocation(members: [Self.hash])
    let many = PendingRevocation(members: (0..<100).map { Self.hash + [$0] }, epoch: Self.epoch)
    var file = RevocationFile(path: path)
    file.bytesMax = 2000
    guard case .savedWithout = file.save([victim, many]) else {
      return #expect(Bool(false), "all were saved")
    }
    #expect(file.load().first == victim)
    #expect(file.load().last?.epoch == Self.epoch)
  }

  @Test func readsOversizedFileUpToLimit() {
    defer { unlink(path) }
    let revocations = (0..<20).map { PendingRevocation(members: [Self.hash + [UInt8($0)]]) }
    var file = RevocationFile(path: path)
    #expect(file.save(revocations) == .saved)
    file.bytesMax = 19 + 5 * RevocationFile.line(revocations[0]).line.count + 30
    #expect(file.load() == Array(revocations.prefix(5)))
  }

  @Test(arguments: ["x", "-", "- zz", "- abc", "ab:cd 00", "ab:cd:ef:01 00", "", "- hxy"])
  func skipsOnlyMalformedLine(_ line: String) {
    for version in 1...2 {
      defer { unlink(path) }
      let good = PendingRevocation(members: [[1, 2]])
      let text = "holdfast-denials \(version)\n\(line)\n- 0102\n"
      let descriptor = open(path, O_WRONLY | O_CREAT, 0o600)
      #expect(write(descriptor, text, text.utf8.count) == text.utf8.count)
      close(descriptor)
      #expect(RevocationFile(path: path).load().contains(good))
    }
  }

  @Test func anotherFileIsNotRead() {
    defer { unlink(path) }
    close(creat(path, 0o600))
    #expect(RevocationFile(path: path).load() == [])
  }

  @Test func saysWhyItCannotWrite() {
    let outcome = RevocationFile(path: "/nowhere/denials").save([])
    guard case .failed(let reason) = outcome else { return #expect(Bool(false), "it was saved") }
    #expect(reason.contains("cannot create /nowhere/denials.new"))
  }
}

/// One writer, the newest list, and a word in the log at changes alone.
@Suite struct HostRevocationsTests {
  private let folder = "/tmp/holdfast-state-\(getpid())-\(UInt32.random(in: 0...UInt32.max))"

  private final class Notes: Sendable {
    private let list = Mutex<[GatewayNote]>([])
    var all: [GatewayNote] { list.withLock { $0 } }
    func add(_ note: GatewayNote) { list.withLock { $0.append(note) } }
  }
  private let notes = Notes()

  private func makeRevocations() throws -> HostRevocations {
    mkdir(folder, 0o700)
    let notes = notes
    return HostRevocations(try StateDirectory(folder), countMax: 10_000) { notes.add($0) }
  }

  private func removeDirectory() {
    for name in ["denials", "denials.new", "lock"] { unlink("\(folder)/\(name)") }
    rmdir(folder)
  }

  private static func revocation(_ number: Int) -> PendingRevocation {
    PendingRevocation(members: [Array("s:\(number)".utf8)])
  }

  @Test func concurrentUpdatesSaveLatestListWithoutWarnings() async throws {
    defer { removeDirectory() }
    let revocations = try makeRevocations()
    await withTaskGroup(of: Void.self) { tasks in
      for thread in 0..<4 {
        tasks.addTask {
          for number in 0..<500 {
            revocations.add(Self.revocation(thread * 1000 + number), from: thread)
            if number % 2 == 0 {
              revocations.remove(Self.revocation(thread * 1000 + number), from: thread)
            }
          }
        }
      }
    }
    await revocations.flush()
    let left = Set(RevocationFile(path: "\(folder)/denials").load().map(\.members))
    let wanted = (0..<4).flatMap { thread in
      (0..<500).filter { $0 % 2 == 1 }.map { Self.revocation(thread * 1000 + $0).members }
    }
    #expect(left == Set(wanted))
    #expect(notes.all == [])
  }

  @Test func saveFailureAndRecoveryAreLoggedOnce() async throws {
    defer { removeDirectory() }
    let revocations = try makeRevocations()
    // Nothing can be written under this name.
    mkdir("\(folder)/denials.new", 0o700)
    for number in 0..<20 {
      revocations.add(Self.revocation(number), from: 0)
      await revocations.flush()
    }
    rmdir("\(folder)/denials.new")
    for number in 20..<40 {
      revocations.add(Self.revocation(number), from: 0)
      await revocations.flush()
    }
    let told = notes.all
    #expect(told.count == 2 && told.last == .revocationsSaved)
    #expect(RevocationFile(path: "\(folder)/denials").load().count == 40)
  }

  @Test func removesPlainIDsSavedByEarlierVersion() async throws {
    defer { removeDirectory() }
    let revocations = try makeRevocations()
    let text = "holdfast-denials 1\n- 733a6964\n"
    let descriptor = open("\(folder)/denials", O_WRONLY | O_CREAT, 0o600)
    #expect(write(descriptor, text, text.utf8.count) == text.utf8.count)
    close(descriptor)
    let left = revocations.load(hasPlainIDs: true)
    #expect(left.map(\.members) == [[Array("s:id".utf8)]])
    await revocations.flush()
    let kept = RevocationFile(path: "\(folder)/denials").load()
    #expect(kept.map(\.members) == [[]] && kept.map(\.handles) == left.map(\.handles))
  }

  @Test func stateDirectoryIsLockedExclusively() throws {
    defer { removeDirectory() }
    mkdir(folder, 0o700)
    let first = try StateDirectory(folder)
    let error = #expect(throws: StateDirectory.Problem.self) { try StateDirectory(folder) }
    #expect(error == .inUse(pid: Int(getpid())))
    withExtendedLifetime(first) {}
    let nowhere = #expect(throws: StateDirectory.Problem.self) { try StateDirectory("/nowhere") }
    #expect(
      nowhere.map {
        if case .unusable(let text) = $0 { text.contains("/nowhere/lock") } else { false }
      } == true)
  }

  @Test func aDirectoryIsFreeOnceItsDaemonHasEnded() throws {
    defer { removeDirectory() }
    mkdir(folder, 0o700)
    for _ in 0..<2 { _ = try StateDirectory(folder) }
  }
}
