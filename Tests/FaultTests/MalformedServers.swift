// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Failover
import Glibc
import ProxyTestKit
import RESP
import RedisLab
import Synchronization

/// A Redis and three sentinels on loopback ports that answer nonsense, by a seed, until they are
/// told to be honest.
final class MalformedServers: Sendable {
  let redisPort: Int
  let sentinelPorts: [Int]
  private let listeners: [Listener]
  private let isOver = Atomic(false)
  private let isHonest = Atomic(false)
  private let reached = Held(Coverage())

  /// Begins to serve, on a thread of its own.
  init(seed: UInt64) throws {
    listeners = try (0..<4).map { _ in try Listener() }
    redisPort = listeners[0].port
    sentinelPorts = listeners.dropFirst().map(\.port)
    try LabThread.start { [self] in
      let loop = MalformedServerLoop(listeners, seed: seed)
      while !isOver.load(ordering: .relaxed) {
        if isHonest.load(ordering: .relaxed) { loop.beHonest() }
        loop.turn()
        reached.value = loop.coverage
      }
      loop.end()
    }
  }

  var sentinelList: String { sentinelPorts.map { "127.0.0.1:\($0)" }.joined(separator: ",") }

  /// What the daemon has asked the servers so far, and what they have answered.
  var coverage: Coverage { reached.value }

  func beHonest() { isHonest.store(true, ordering: .relaxed) }
  func stop() { isOver.store(true, ordering: .relaxed) }
}

/// What listens, and what is connected, in one `poll`.
private final class MalformedServerLoop {
  private enum Peer {
    case redis(FakeConnection)
    case sentinel(MalformedSentinel)
  }

  private let listeners: [Listener]
  private let master: FakeMaster
  private let nonsense: MalformedRedisReplies
  private var said: MalformedSentinelReplies
  private var peers: [Int32: Peer] = [:]
  private var isHonest = false
  private var reached = Coverage()
  private var buffer = [UInt8](repeating: 0, count: 65_536)

  init(_ listeners: [Listener], seed: UInt64) {
    self.listeners = listeners
    var random = SimulationRandom(state: seed)
    nonsense = MalformedRedisReplies(&random)
    let addresses = listeners.map { NodeAddress(host: "127.0.0.1", port: $0.port) }
    said = MalformedSentinelReplies(
      random, odd: random.pick([1, 5, 20]), masterName: "mymaster",
      sentinels: Array(addresses.dropFirst()), nodes: [addresses[0]])
    said.strangers = [NodeAddress(host: "127.0.0.1", port: 1), NodeAddress(host: "::1", port: 2)]
    master = FakeMaster(port: listeners[0].port, runID: "run-0")
    master.checksArity = true
    master.fault = { [nonsense] _, connection in nonsense.fault(for: connection) }
  }

  var coverage: Coverage {
    var coverage = nonsense.coverage
    coverage += reached
    return coverage
  }

  /// A dictionary's own order differs from one process to the next.
  private var sortedPeers: [(key: Int32, value: Peer)] { peers.sorted { $0.key < $1.key } }

  func beHonest() {
    guard !isHonest else { return }
    isHonest = true
    nonsense.percent = 0
    said.odd = 0
    for descriptor in Array(peers.keys) { drop(descriptor) }
  }

  func end() { for descriptor in Array(peers.keys) { drop(descriptor) } }

  func turn() {
    var entries = listeners.map { pollfd(fd: $0.descriptor, events: Int16(POLLIN), revents: 0) }
    for (descriptor, peer) in sortedPeers {
      let wants = output(of: peer).isEmpty ? POLLIN : POLLIN | POLLOUT
      entries.append(pollfd(fd: descriptor, events: Int16(wants), revents: 0))
    }
    guard poll(&entries, nfds_t(entries.count), 20) > 0 else { return announce() }
    for (index, entry) in entries.enumerated() where entry.revents != 0 {
      if index < listeners.count { accept(index) } else { serve(entry.fd) }
    }
  }

  private func accept(_ index: Int) {
    let descriptor = Glibc.accept(listeners[index].descriptor, nil, nil)
    guard descriptor >= 0 else { return }
    _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
    _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
    peers[descriptor] =
      index == 0 ? .redis(master.accept()) : .sentinel(MalformedSentinel(number: index))
  }

  private func serve(_ descriptor: Int32) {
    guard let peer = peers[descriptor] else { return }
    let count = recv(descriptor, &buffer, buffer.count, 0)
    guard count > 0 || (count < 0 && errno == EAGAIN) else { return drop(descriptor) }
    let bytes = buffer.prefix(max(0, count))
    var isOver = false
    switch peer {
    case .redis(let connection):
      connection.inbox += bytes
      connection.run()
      isOver = connection.isGone
    case .sentinel(let sentinel):
      sentinel.inbox += bytes
      sentinel.run(&said, isHonest: isHonest)
      if !bytes.isEmpty { reached.count("sentinel asked") }
      isOver = sentinel.isGone
    }
    write(descriptor, peer)
    if isOver { drop(descriptor) }
  }

  private func write(_ descriptor: Int32, _ peer: Peer) {
    let bytes = output(of: peer)
    guard !bytes.isEmpty else { return }
    let count = send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL))
    guard count > 0 else { return }
    switch peer {
    case .redis(let connection): connection.outbox.removeFirst(count)
    case .sentinel(let sentinel): sentinel.outbox.removeFirst(count)
    }
  }

  private func output(of peer: Peer) -> [UInt8] {
    switch peer {
    case .redis(let connection): connection.outbox
    case .sentinel(let sentinel): sentinel.outbox
    }
  }

  /// Events come by themselves.
  private func announce() {
    guard !isHonest, said.random.chance(30) else { return }
    for (descriptor, peer) in sortedPeers {
      guard case .sentinel(let sentinel) = peer, sentinel.isSubscribed else { continue }
      sentinel.announce(&said)
      reached.count("sentinel event")
      write(descriptor, peer)
    }
  }

  private func drop(_ descriptor: Int32) {
    if case .redis(let connection)? = peers.removeValue(forKey: descriptor) { connection.end() }
    close(descriptor)
  }
}

/// One connection to a sentinel.
private final class MalformedSentinel {
  var inbox: [UInt8] = []
  var outbox: [UInt8] = []
  var isGone = false
  private(set) var isSubscribed = false
  private let number: Int
  private var scanner = RequestScanner(limits: ScanLimits())

  init(number: Int) { self.number = number }

  func run(_ said: inout MalformedSentinelReplies, isHonest: Bool) {
    while !isGone, let words = takeCommand() {
      var value = answer(words, &said, isHonest: isHonest)
      var harm = 0.0
      if !isHonest, said.random.chance(said.odd / 2) {
        value = said.random.oddValue()
        harm = 20
        isGone = said.random.chance(10)
      }
      outbox += said.random.encoded(value, .two, harmed: harm)
    }
  }

  private func takeCommand() -> [String]? {
    let found: ([String], Int)? = inbox.withUnsafeBytes { bytes in
      guard let request = try? scanner.next(in: bytes, from: 0) else { return nil }
      let words = scanner.arguments.map {
        String(decoding: bytes[$0.start..<$0.end], as: UTF8.self)
      }
      return (words, request.byteCount)
    }
    guard let (words, byteCount) = found else { return nil }
    inbox.removeFirst(byteCount)
    return words
  }

  private func answer(
    _ words: [String], _ said: inout MalformedSentinelReplies, isHonest: Bool
  ) -> RESPValue {
    switch words.prefix(2).map({ $0.uppercased() }) {
    case ["SENTINEL", "MYID"]: return .text("id-\(number)")
    case ["SENTINEL", "MASTER"]:
      if isHonest { return .map(Self.honestRecord.map { .init(key: .text($0), value: .text($1)) }) }
      return said.masterRecord(said.random.integer(odd: said.odd))
    case ["SENTINEL", "GET-MASTER-ADDR-BY-NAME"]: return said.addressReply(said.nodes[0])
    case ["SENTINEL", "SENTINELS"]:
      return isHonest ? .array([]) : said.list { $0.peer() }
    case ["SENTINEL", "REPLICAS"]: return isHonest ? .array([]) : said.list { $0.replica() }
    case ["PSUBSCRIBE", "*"]:
      isSubscribed = true
      return .array([.text("psubscribe"), .text("*"), .integer(1)])
    default: break
    }
    switch words.first?.uppercased() {
    case "PING": return isSubscribed ? .array([.text("pong"), .text("")]) : .simple("PONG")
    case "INFO": return .text("redis_version:7.0.15\r\n\(said.replicationInfo())")
    default: return .simple("OK")
    }
  }

  private static let honestRecord = [
    ("name", "mymaster"), ("config-epoch", "1"), ("flags", "master"), ("quorum", "2"),
    ("num-other-sentinels", "2"),
  ]

  func announce(_ said: inout MalformedSentinelReplies) {
    let (name, payload) = said.announcement(of: said.nodes[0])
    let value = RESPValue.array([.text("pmessage"), .text("*"), .text(name), .text(payload)])
    outbox += said.random.encoded(value, .two, harmed: said.odd / 4)
  }
}
