// SPDX-License-Identifier: Apache-2.0
import Glibc
import Sessions
import Synchronization
import Testing

@testable import Gateway

/// What stays denied across a restart is read back as it was written, by the daemon alone, without
/// ids.
@Suite struct DenialFileTests {
  private let path = "/tmp/holdfast-denials-\(getpid())-\(UInt32.random(in: 0...UInt32.max))"
  private static let hash = Array("s:\(String(repeating: "0f", count: 32))".utf8)

  private static let epoch = PendingDenial.Epoch(
    user: Array("a b:c".utf8), former: [], current: [1, 255])

  @Test func keepsPostponedCommands() {
    defer { unlink(path) }
    let user = Array("a b:c".utf8)
    let commands: [PendingDenial.Postponed] = [
      .kill(user: user, handle: Array("0123456789abcdef01234567".utf8)), .logoutAll(user: user),
    ]
    let denials = commands.map { command in
      var denial = PendingDenial(members: [])
      denial.postponed = command
      return denial
    }
    let file = DenialFile(path: path)
    #expect(file.save(denials) == .saved)
    #expect(file.load() == denials)
  }

  @Test func readsWhatItWrote() {
    defer { unlink(path) }
    var handles = PendingDenial(members: [Self.hash], epoch: Self.epoch)
    handles.handlesAlone = ["0123456789abcdef01234567"]
    let denials = [
      PendingDenial(members: [Self.hash, Array("s:".utf8) + [0, 255, 10]]),
      PendingDenial(members: [], epoch: Self.epoch), handles,
      PendingDenial(
        members: [],
        epoch: PendingDenial.Epoch(user: [1], former: [2], current: [3], spared: Self.hash)),
    ]
    let file = DenialFile(path: path)
    #expect(file.load() == [])
    #expect(file.save(denials) == .saved)
    #expect(file.load() == denials)
    var status = stat()
    #expect(lstat(path, &status) == 0 && status.st_mode & 0o777 == 0o600)
    #expect(file.save([]) == .saved)
    #expect(file.load() == [])
  }

  @Test(arguments: [true, false])
  func whatOpensASessionIsNeverWritten(hasPlainIDs: Bool) {
    defer { unlink(path) }
    let (session, key) = (Self.hash, Array("k1:PHPREDIS_SESSION:cookie".utf8))
    let denial = PendingDenial(
      members: [session, key], epoch: Self.epoch, hasPlainIDs: hasPlainIDs)
    let file = DenialFile(path: path)
    #expect(file.save([denial]) == .saved)
    let left = file.load()
    #expect(left.first?.members == (hasPlainIDs ? [] : [session]))
    #expect(left.first.map { Set($0.handles) } == Set(denial.handles), "they stay denied here")
    #expect(left.first?.epoch == Self.epoch, "which ends them for all hosts")
  }

  /// Without the user, a restarted daemon could not look up the handle.
  @Test func theUserOfAnAttachedKeyIsKept() {
    defer { unlink(path) }
    var denial = PendingDenial(members: [Array("k1:PHPREDIS_SESSION:cookie".utf8)])
    denial.user = Array("a b".utf8)
    let file = DenialFile(path: path)
    #expect(file.save([denial]) == .saved)
    #expect(file.load() == [denial.withoutIDs])
    #expect(file.load().first?.isRetryable == true)
  }

  @Test func theFileHasABoundAndTheNewestStay() {
    defer { unlink(path) }
    let denials = (0..<20).map { PendingDenial(members: [Self.hash + [UInt8($0)]]) }
    let line = DenialFile.line(denials[0]).line.count
    var file = DenialFile(path: path)
    file.bytesMax = 19 + 5 * line
    #expect(file.save(denials) == .savedWithout(15))
    #expect(file.load() == Array(denials.suffix(5)))
    // One that alone is too large keeps what makes it certain, and as much as there is room for.
    let many = PendingDenial(members: (0..<50).map { Self.hash + [$0] }, epoch: Self.epoch)
    guard case .savedWithout(let count) = file.save([many]) else {
      return #expect(Bool(false), "all were saved")
    }
    let left = file.load()
    #expect(
      left.first?.epoch == Self.epoch && left.first?.members == Array(many.members[..<(50 - count)])
    )
  }

  @Test func oneEndOfManySessionsThrowsOutNoOther() {
    defer { unlink(path) }
    let victim = PendingDenial(members: [Self.hash])
    let many = PendingDenial(members: (0..<100).map { Self.hash + [$0] }, epoch: Self.epoch)
    var file = DenialFile(path: path)
    file.bytesMax = 2000
    guard case .savedWithout = file.save([victim, many]) else {
      return #expect(Bool(false), "all were saved")
    }
    #expect(file.load().first == victim)
    #expect(file.load().last?.epoch == Self.epoch)
  }

  @Test func ofAFileThatIsTooLongWhatFitsIsRead() {
    defer { unlink(path) }
    let denials = (0..<20).map { PendingDenial(members: [Self.hash + [UInt8($0)]]) }
    var file = DenialFile(path: path)
    #expect(file.save(denials) == .saved)
    file.bytesMax = 19 + 5 * DenialFile.line(denials[0]).line.count + 30
    #expect(file.load() == Array(denials.prefix(5)))
  }

  @Test(arguments: ["x", "-", "- zz", "- abc", "ab:cd 00", "ab:cd:ef:01 00", "", "- hxy"])
  func aBadLineCostsOnlyItself(_ line: String) {
    for version in 1...2 {
      defer { unlink(path) }
      let good = PendingDenial(members: [[1, 2]])
      let text = "holdfast-denials \(version)\n\(line)\n- 0102\n"
      let descriptor = open(path, O_WRONLY | O_CREAT, 0o600)
      #expect(write(descriptor, text, text.utf8.count) == text.utf8.count)
      close(descriptor)
      #expect(DenialFile(path: path).load().contains(good))
    }
  }

  @Test func anotherFileIsNotRead() {
    defer { unlink(path) }
    close(creat(path, 0o600))
    #expect(DenialFile(path: path).load() == [])
  }

  @Test func saysWhyItCannotWrite() {
    let outcome = DenialFile(path: "/nowhere/denials").save([])
    guard case .failed(let reason) = outcome else { return #expect(Bool(false), "it was saved") }
    #expect(reason.contains("cannot create /nowhere/denials.new"))
  }
}

/// One writer, the newest list, and a word in the log at changes alone.
@Suite struct DenialBookTests {
  private let folder = "/tmp/holdfast-state-\(getpid())-\(UInt32.random(in: 0...UInt32.max))"

  private final class Notes: Sendable {
    private let list = Mutex<[GatewayNote]>([])
    var all: [GatewayNote] { list.withLock { $0 } }
    func add(_ note: GatewayNote) { list.withLock { $0.append(note) } }
  }
  private let notes = Notes()

  private func makeDenials() throws -> HostDenials {
    mkdir(folder, 0o700)
    let notes = notes
    return HostDenials(try StateDirectory(folder), countMax: 10_000) { notes.add($0) }
  }

  private func removeFolder() {
    for name in ["denials", "denials.new", "lock"] { unlink("\(folder)/\(name)") }
    rmdir(folder)
  }

  private static func denial(_ number: Int) -> PendingDenial {
    PendingDenial(members: [Array("s:\(number)".utf8)])
  }

  @Test func manyThreadsAtATimeLeaveTheNewestListAndNoWord() async throws {
    defer { removeFolder() }
    let denials = try makeDenials()
    await withTaskGroup(of: Void.self) { tasks in
      for thread in 0..<4 {
        tasks.addTask {
          for number in 0..<500 {
            denials.add(Self.denial(thread * 1000 + number), from: thread)
            if number % 2 == 0 { denials.remove(Self.denial(thread * 1000 + number), from: thread) }
          }
        }
      }
    }
    await denials.flush()
    let left = Set(DenialFile(path: "\(folder)/denials").load().map(\.members))
    let wanted = (0..<4).flatMap { thread in
      (0..<500).filter { $0 % 2 == 1 }.map { Self.denial(thread * 1000 + $0).members }
    }
    #expect(left == Set(wanted))
    #expect(notes.all == [])
  }

  @Test func aFailureAndItsEndAreToldOnce() async throws {
    defer { removeFolder() }
    let denials = try makeDenials()
    // Nothing can be written under this name.
    mkdir("\(folder)/denials.new", 0o700)
    for number in 0..<20 {
      denials.add(Self.denial(number), from: 0)
      await denials.flush()
    }
    rmdir("\(folder)/denials.new")
    for number in 20..<40 {
      denials.add(Self.denial(number), from: 0)
      await denials.flush()
    }
    let told = notes.all
    #expect(told.count == 2 && told.last == .denialsSaved)
    #expect(DenialFile(path: "\(folder)/denials").load().count == 40)
  }

  @Test func plainIDsOfAnEarlierVersionDoNotStay() async throws {
    defer { removeFolder() }
    let denials = try makeDenials()
    let text = "holdfast-denials 1\n- 733a6964\n"
    let descriptor = open("\(folder)/denials", O_WRONLY | O_CREAT, 0o600)
    #expect(write(descriptor, text, text.utf8.count) == text.utf8.count)
    close(descriptor)
    let left = denials.load(hasPlainIDs: true)
    #expect(left.map(\.members) == [[Array("s:id".utf8)]])
    await denials.flush()
    let kept = DenialFile(path: "\(folder)/denials").load()
    #expect(kept.map(\.members) == [[]] && kept.map(\.handles) == left.map(\.handles))
  }

  @Test func aDirectoryIsForOneDaemon() throws {
    defer { removeFolder() }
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
    defer { removeFolder() }
    mkdir(folder, 0o700)
    for _ in 0..<2 { _ = try StateDirectory(folder) }
  }
}
