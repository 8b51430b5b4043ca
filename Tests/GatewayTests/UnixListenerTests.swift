// SPDX-License-Identifier: Apache-2.0
import Gateway
import Glibc
import TestSupport
import Testing

/// The daemon's own socket: whose file is replaced, and who may connect.
@Suite struct UnixListenerTests {
  private let path = "/tmp/holdfast-listener-\(getpid())-\(UInt32.random(in: 0...UInt32.max)).sock"

  private func open(mode: UInt32 = 0o660, group: String? = nil) throws -> CInt {
    try UnixListener.open(path: path, mode: mode, group: group, backlog: 16)
  }

  @Test(arguments: [0o600, 0o660, 0o666] as [UInt32])
  func hasTheModeAskedFor(mode: UInt32) throws {
    let descriptor = try open(mode: mode)
    defer { clean(descriptor) }
    var status = stat()
    #expect(lstat(path, &status) == 0)
    #expect(status.st_mode & 0o777 == mode)
    #expect(status.st_mode & S_IFMT == S_IFSOCK)
  }

  @Test func replacesTheFileOfADeadDaemon() throws {
    close(try open())
    clean(try open())
  }

  @Test func neverReplacesALiveDaemon() throws {
    let descriptor = try open()
    defer { clean(descriptor) }
    let error = #expect(throws: ListenError.self) { try open() }
    #expect(error?.description.contains("is in use by another process") == true)
    #expect(access(path, F_OK) == 0)
  }

  /// To connect would wait until the other one accepts, which may be never.
  @Test(.realTime, .timeLimit(.minutes(1))) func doesNotWaitForABusyDaemon() throws {
    let descriptor = try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 1)
    var waiting: [CInt] = []
    defer {
      for client in waiting { close(client) }
      clean(descriptor)
    }
    while let client = connectOnce() { waiting.append(client) }
    #expect(!waiting.isEmpty)
    let error = #expect(throws: ListenError.self) { try open() }
    #expect(error?.description.contains("is in use by another process") == true)
  }

  /// Nil where the backlog is full.
  private func connectOnce() -> CInt? {
    let client = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue), 0)
    var address = sockaddr_un()
    address.sun_family = sa_family_t(AF_UNIX)
    withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
    let code = withUnsafePointer(to: &address) {
      $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
        connect(client, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
      }
    }
    if code == 0 { return client }
    close(client)
    return nil
  }

  @Test func neverReplacesAnotherFile() throws {
    close(creat(path, 0o600))
    defer { unlink(path) }
    let error = #expect(throws: ListenError.self) { try open() }
    #expect(error?.description.contains("is not a socket") == true)
    #expect(access(path, F_OK) == 0)
  }

  /// In containers groups have no names.
  @Test func aGroupMayBeANumber() throws {
    let descriptor = try open(group: "\(getgid())")
    defer { clean(descriptor) }
    var status = stat()
    #expect(lstat(path, &status) == 0 && status.st_gid == getgid())
  }

  @Test func saysWhichGroupIsMissing() {
    let error = #expect(throws: ListenError.self) { try open(group: "no-such-group-here") }
    #expect(error?.description.contains("listen.group no-such-group-here does not exist") == true)
    #expect(access(path, F_OK) != 0, "nothing is left behind")
  }

  @Test(arguments: ["", "/tmp/" + String(repeating: "x", count: 200)])
  func saysHowLongAPathMayBe(path: String) {
    let error = #expect(throws: ListenError.self) {
      try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 1)
    }
    #expect(error?.description.contains("must be 1 to 107 bytes") == true)
  }

  private func clean(_ descriptor: CInt) {
    close(descriptor)
    unlink(path)
  }
}
