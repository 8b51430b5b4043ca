// SPDX-License-Identifier: Apache-2.0
import Glibc
import NIOCore
import NIOPosix
import Proxy
import RedisLab
import Synchronization
import TestSupport
import Testing

@testable import Gateway

/// The end of a connection: who reads gets all, who does not is not waited for.
@Suite(.realTime) struct ConnectionCloseTests {
  enum Kind: CaseIterable { case socket, tcp }

  private static let large = 10 << 20
  /// `+OK` behind the large reply.
  private static let expected = large + "$\(large)\r\n\r\n+OK\r\n".utf8.count

  private static var request: [UInt8] {
    var bytes = Array("*2\r\n$4\r\nECHO\r\n$\(large)\r\n".utf8)
    bytes += [UInt8](repeating: 0x61, count: large)
    return bytes + Array("\r\nQUIT\r\n".utf8)
  }

  private static func client(_ kind: Kind, _ rig: ListenerRig) async throws -> PlainClient {
    switch kind {
    case .socket: try PlainClient(path: try rig.openSocket())
    case .tcp: try PlainClient(port: try await rig.openTCP())
    }
  }

  /// A client must read something within this time. It is long: a busy machine stops a test, too.
  private static let lingerMilliseconds: Int64 = 1500

  /// Reads all in about two seconds, more than a client has for reading anything at all.
  private static func readSlowly(_ client: PlainClient) -> Int {
    client.readToEnd(atMost: 512 << 10, pauseMicroseconds: 100_000)
  }

  @Test(arguments: Kind.allCases)
  func slowReaderReceivesAllReplies(_ kind: Kind) async throws {
    try await ListenerRig.with({ $0.lingerMilliseconds = Self.lingerMilliseconds }) { rig in
      let client = try await Self.client(kind, rig)
      client.write(Self.request)
      #expect(Self.readSlowly(client) == Self.expected)
    }
  }

  @Test(arguments: Kind.allCases)
  func trailingInputDoesNotTruncateReplies(_ kind: Kind) async throws {
    try await ListenerRig.with({ $0.lingerMilliseconds = Self.lingerMilliseconds }) { rig in
      let client = try await Self.client(kind, rig)
      client.write(Self.request + Array(repeating: Array("PING\r\n".utf8), count: 1000).joined())
      #expect(Self.readSlowly(client) == Self.expected)
    }
  }

  @Test(arguments: Kind.allCases)
  func halfClosedClientReceivesAllReplies(_ kind: Kind) async throws {
    try await ListenerRig.with({ $0.lingerMilliseconds = Self.lingerMilliseconds }) { rig in
      let client = try await Self.client(kind, rig)
      client.write(Self.request)
      client.endOutput()
      #expect(Self.readSlowly(client) == Self.expected)
    }
  }

  @Test(arguments: Kind.allCases)
  func clientThatNeverReadsIsClosed(_ kind: Kind) async throws {
    try await ListenerRig.with({ $0.lingerMilliseconds = 200 }) { rig in
      let client = try await Self.client(kind, rig)
      client.write(Self.request)
      try await eventually("no client") { try await rig.gateway.statistics().clients == 0 }
      #expect(client.readToEnd(atMost: 1 << 20, pauseMicroseconds: 0) < Self.expected)
    }
  }

  /// As most drivers do with a pipeline: whoever stopped reading from them would wait for ever.
  @Test(arguments: [(count: 20, bytes: 300 << 10), (count: 12, bytes: 4 << 20)])
  func clientThatWritesWholePipelineFirstReceivesAllReplies(_ pipeline: (count: Int, bytes: Int))
    async throws
  {
    try await ListenerRig.with { rig in
      let client = try PlainClient(path: try rig.openSocket())
      let echo =
        Array("*2\r\n$4\r\nECHO\r\n$\(pipeline.bytes)\r\n".utf8)
        + [UInt8](repeating: 0x61, count: pipeline.bytes) + Array("\r\n".utf8)
      // On a thread of its own: tasks wait for long while simulators run.
      let isTaken = try await LabThread.run {
        let deadline = ContinuousClock.now + .seconds(120)
        for _ in 1...pipeline.count {
          var rest = echo[...]
          while !rest.isEmpty {
            guard ContinuousClock.now < deadline else { return false }
            let taken = client.writeNow(rest)
            rest = rest.dropFirst(taken)
            if taken == 0 { usleep(1000) }
          }
        }
        return true
      }
      try #require(isTaken, "it waits for ever")
      client.endOutput()
      let reply = "$\(pipeline.bytes)\r\n\r\n".utf8.count + pipeline.bytes
      #expect(client.readToEnd(atMost: 1 << 20, pauseMicroseconds: 0) == pipeline.count * reply)
    }
  }

  /// phpredis answers `false` where a write fails, as for a key that does not exist.
  @Test(arguments: Kind.allCases)
  func clientSeesEOFButNoWriteErrorDuringShutdown(_ kind: Kind) async throws {
    try await ListenerRig.with({ $0.leaveMilliseconds = 3_600_000 }) { rig in
      let client = try await Self.client(kind, rig)
      client.write(Array("PING\r\n".utf8))
      try await eventually("a reply") { client.readNow() == "+PONG\r\n".utf8.count }
      async let stopped: Void = rig.gateway.stop(drainMilliseconds: 3_600_000)
      try await eventually("the end") { client.readNow() == 0 }
      let request = Array("PING\r\n".utf8)
      #expect(send(client.descriptor, request, request.count, CInt(MSG_NOSIGNAL)) == request.count)
      client.endOutput()
      try await stopped
    }
  }

  /// The next daemon goes on where this one ended, in the middle of a request.
  @Test func handedOverConnectionResumesPartialRequest() async throws {
    let handedOver = Mutex<[(CInt, ConnectionState)]>([])
    func change(_ configuration: inout GatewayConfiguration) {
      configuration.handOversMax = 10
      configuration.handOver = { descriptor, state in
        handedOver.withLock { $0.append((descriptor, state)) }
      }
    }
    try await ListenerRig.with({ change(&$0) }) { former in
      let client = try PlainClient(path: try former.openSocket())
      client.write(Array("PING\r\nPI".utf8))
      try await eventually("a reply") { client.readNow() == "+PONG\r\n".utf8.count }
      try await former.gateway.stop(drainMilliseconds: 3_600_000)
      client.write(Array("NG\r\n".utf8))
      try await ListenerRig.with { next in
        for (descriptor, state) in handedOver.withLock({ $0 }) {
          next.gateway.takeOver(descriptor, state)
        }
        try await eventually("the next daemon's reply") {
          client.readNow() == "+PONG\r\n".utf8.count
        }
      }
    }
  }

  @Test func slowTLSReaderReceivesAllReplies() async throws {
    try await ListenerRig.with({ $0.lingerMilliseconds = 400 }) { rig in
      let context = try await rig.makeContext()
      let port = try await rig.openTCP { context }
      let loop = MultiThreadedEventLoopGroup.singleton.next()
      let total = try await TLSClient.ask(
        port, Self.request, pause: .milliseconds(20), on: loop
      ).get()
      #expect(total == Self.expected)
    }
  }
}

/// Clients that connect to the TLS listener and do not complete the handshake.
@Suite(.realTime) struct HandshakeTests {
  private static let ping = Array("PING\r\nQUIT\r\n".utf8)
  private static let pong = "+PONG\r\n+OK\r\n".utf8.count

  @Test func stalledHandshakesDoNotBlockOtherClients() async throws {
    try await ListenerRig.with({ $0.handshakesMax = 32 }) { rig in
      let context = try await rig.makeContext()
      let port = try await rig.openTCP { context }
      let began = ContinuousClock.now
      let silent = try (0..<200).map { _ in try PlainClient(port: port) }
      let loop = MultiThreadedEventLoopGroup.singleton.next()
      for _ in 0..<20 {
        #expect(try await TLSClient.ask(port, Self.ping, on: loop).get() == Self.pong)
      }
      #expect(rig.gateway.unfinishedHandshakes >= 200 - 32)
      let told = rig.notes.all.filter { if case .handshakesUnfinished = $0 { true } else { false } }
      let seconds = Int(began.duration(to: .now).components.seconds)
      #expect((1...1 + seconds / 10).contains(told.count), "not a line each")
      withExtendedLifetime(silent) {}
    }
  }

  @Test func burstOfValidHandshakesIsServed() async throws {
    // A busy machine takes its time for so many.
    try await ListenerRig.with({ $0.handshakeMilliseconds = 120_000 }) { rig in
      let context = try await rig.makeContext()
      let port = try await rig.openTCP { context }
      let loop = MultiThreadedEventLoopGroup.singleton.next()
      let asked = (0..<300).map { _ in TLSClient.ask(port, Self.ping, on: loop) }
      for one in asked { #expect(try await one.get() == Self.pong) }
      #expect(rig.gateway.unfinishedHandshakes == 0)
      #expect(rig.notes.all.isEmpty)
    }
  }
}

/// Which listener each socket serves, whether systemd or the daemon has opened it.
@Suite(.realTime) struct HandedOverTests {
  private let folder = "/tmp/holdfast-handed-\(getpid())-\(UInt32.random(in: 0...UInt32.max))"

  private func listen(_ host: String, _ port: Int = 0) throws -> CInt {
    try LoopbackListener.open(TCPListener(host: host, port: port, tls: nil), backlog: 4)
  }

  private func port(_ descriptor: CInt) -> Int {
    guard case .tcp(_, let port) = ListeningAddress(of: descriptor) else { return 0 }
    return port
  }

  @Test func readsListeningAddressFromDescriptor() throws {
    let path = "\(folder).sock"
    let unix = try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 1)
    let (four, six) = (try listen("127.0.0.1"), try? listen("::1"))
    let nameless = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0)
    defer {
      for descriptor in [unix, four, nameless, six ?? -1] { close(descriptor) }
      unlink(path)
    }
    #expect(ListeningAddress(of: unix) == .path(path))
    #expect("\(ListeningAddress(of: unix))" == path)
    #expect("\(ListeningAddress(of: four))" == "127.0.0.1:\(port(four))")
    #expect(ListeningAddress(of: nameless) == .withoutFile)
    if let six { #expect("\(ListeningAddress(of: six))" == "[::1]:\(port(six))") }
    #expect(ListeningAddress(of: -1) == .unknown)
  }

  @Test func distinguishesUnixAndTCPSockets() throws {
    let path = "\(folder).sock"
    let unix = try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 1)
    let tcp = try listen("127.0.0.1")
    defer {
      for descriptor in [unix, tcp] { close(descriptor) }
      unlink(path)
    }
    for host in ["127.0.0.1", "localhost"] {
      let sockets = try HandedOverSockets(
        [("a.socket", unix), ("b.socket", tcp)],
        listener: TCPListener(host: host, port: port(tcp), tls: nil))
      #expect(sockets.unix == [unix] && sockets.tcp == tcp)
    }
  }

  /// Its clients would be taken for those of the Unix-domain socket, and asked for no password.
  @Test(arguments: [nil, "127.0.0.1", "localhost"] as [String?])
  func aTCPSocketThatNoSettingNamesIsRefused(_ host: String?) throws {
    let tcp = try listen("0.0.0.0")
    defer { close(tcp) }
    let listener = host.map { TCPListener(host: $0, port: port(tcp), tls: nil) }
    let error = #expect(throws: ListenError.self) {
      try HandedOverSockets([("holdfastd.socket", tcp)], listener: listener)
    }
    let text = error?.description ?? ""
    #expect(text.contains("holdfastd.socket listens on 0.0.0.0:\(port(tcp))"))
    #expect(text.contains("tcp.address") && text.contains("no password"))
  }

  @Test func aSocketWithoutAFileIsRefused() throws {
    let nameless = socket(AF_UNIX, CInt(SOCK_STREAM.rawValue), 0)
    defer { close(nameless) }
    let error = #expect(throws: ListenError.self) {
      try HandedOverSockets([("x.socket", nameless)], listener: nil)
    }
    #expect(error?.description.contains("any local user could connect") == true)
  }

  @Test func inheritedTCPSocketUsesListenersPasswordAndTLS() async throws {
    try await ListenerRig.with({
      $0.proxy.guarded = [.tcp]
      $0.proxy.password = { _ in "s3cret" }
    }) { rig in
      for isEncrypted in [false, true] {
        let context = try await rig.makeContext()
        let descriptor = try listen("127.0.0.1")
        var listener = TCPListener(host: "127.0.0.1", port: port(descriptor), tls: nil)
        if isEncrypted { listener.tls = { context } }
        let address = try await rig.gateway.serve(listener, handedOver: descriptor, backlog: 16)
        #expect(address == .tcp(host: "127.0.0.1", port: listener.port))
        let request = Array("PING\r\nQUIT\r\n".utf8)
        let expected = "-NOAUTH Authentication required.\r\n+OK\r\n".utf8.count
        if isEncrypted {
          let loop = MultiThreadedEventLoopGroup.singleton.next()
          #expect(try await TLSClient.ask(listener.port, request, on: loop).get() == expected)
        } else {
          let client = try PlainClient(port: listener.port)
          client.write(request)
          #expect(client.readToEnd(atMost: 1024, pauseMicroseconds: 0) == expected)
        }
      }
    }
  }

  @Test func aListenerCanBeReplaced() async throws {
    try await ListenerRig.with { rig in
      let path = "\(rig.folder)/socket"
      let first = try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 4)
      let file = try #require(SocketFile(path))
      #expect(file.isThere)
      rig.gateway.serve(listening: first)
      let before = try PlainClient(path: path)
      unlink(path)
      #expect(!file.isThere)
      let second = try UnixListener.open(path: path, mode: 0o600, group: nil, backlog: 4)
      #expect(!file.isThere, "it is another one")
      rig.gateway.serve(listening: second)
      try await rig.gateway.stopServing(listening: first)
      for client in [before, try PlainClient(path: path)] {
        client.write(Array("QUIT\r\n".utf8))
        #expect(client.readToEnd(atMost: 64, pauseMicroseconds: 0) == 5)
      }
    }
  }
}

/// What workers share.
@Suite(.realTime) struct HostStatisticsTests {
  @Test func refusedDatabaseIsLoggedOnceAcrossWorkers() {
    let databases = RefusedDatabases()
    var notes: [GatewayNote] = []
    func note(_ reason: String?, _ worker: Int) {
      databases.note(3, refusal: reason, from: worker) { notes.append($0) }
    }
    note(nil, 0)
    note("ERR a", 0)
    note("ERR a", 1)
    #expect(notes == [.databaseRefused(3, reason: "ERR a")])
    #expect(databases.refused.map(\.number) == [3])
    note("ERR b", 1)
    note(nil, 0)
    #expect(notes.count == 2 && databases.refused.map(\.reason) == ["ERR b"])
    note(nil, 1)
    note(nil, 1)
    #expect(notes.count == 3 && notes.last == .databaseBack(3) && databases.refused.isEmpty)
  }

  @Test func clientIDsAndCountsSpanAllWorkers() async throws {
    try await ListenerRig.with({ $0.workerCount = 4 }) { rig in
      let path = try rig.openSocket()
      let clients = try (0..<12).map { _ in try PlainClient(path: path) }
      var ids: Set<String> = []
      for client in clients {
        client.write(Array("CLIENT ID\r\n".utf8))
        ids.insert(client.readLine())
      }
      #expect(ids.count == 12, "\(ids)")
      try await eventually("12 clients in INFO") {
        clients[0].write(Array("INFO clients\r\n".utf8))
        return clients[0].readBulk().contains("connected_clients:12\r\n")
      }
    }
  }
}

extension PlainClient {
  func readLine() -> String {
    var line: [UInt8] = []
    var byte: UInt8 = 0
    while recv(descriptor, &byte, 1, 0) == 1, byte != 0x0a { line.append(byte) }
    return String(decoding: line.dropLast(), as: UTF8.self)
  }

  func readBulk() -> String {
    let count = (Int(readLine().dropFirst()) ?? 0) + 2
    var bytes = [UInt8](repeating: 0, count: count)
    var offset = 0
    while offset < count {
      let received = bytes.withUnsafeMutableBytes {
        recv(descriptor, $0.baseAddress?.advanced(by: offset), count - offset, 0)
      }
      guard received > 0 else { break }
      offset += received
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
