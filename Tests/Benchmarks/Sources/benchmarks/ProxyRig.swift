// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP

/// A worker between clients that all send the same command and a master that answers from a can.
///
/// One turn is a turn of the event loop: every client sends, the commands leave, the replies come
/// and leave.
final class ProxyRig {
  private static let runID = "0123456789012345678901234567890123456789"
  /// What one read from a socket brings at most.
  private static let readBytes = 64 << 10

  private let worker: Worker
  private var clients: [ClientID] = []
  private let sent: [UInt8]
  /// What one command has on its way to the master.
  private var commandBytes = 0
  private let replyBytes: Int
  /// Enough replies for all commands of one turn.
  private let replies: [UInt8]
  private let expectedBytes: Int
  /// It stands still: what is asked again after a time is no part of a command.
  private let now: Int64 = 1_000
  private var due: [(link: LinkID, count: Int)] = []

  init(
    clients count: Int, pipeline: Int, request: [UInt8], reply: [UInt8], first: [UInt8]? = nil,
    answerBytes: Int? = nil
  ) throws {
    sent = Sample.repeated(request, pipeline)
    replyBytes = reply.count
    replies = Sample.repeated(reply, count * pipeline)
    expectedBytes = count * pipeline * (answerBytes ?? reply.count)
    worker = Worker(configuration: .asynchronous)
    worker.masterChanged(
      MasterView(
        generation: 1, address: NodeAddress(host: "127.0.0.1", port: 6379), runID: Self.runID,
        state: .serving(isProvisional: false)), nowMilliseconds: now)
    try connectLinks()
    for _ in 0..<count {
      clients.append(worker.clientConnected(peer: nil, nowMilliseconds: now))
    }
    for reply in [first ?? reply, reply] { try sendOne(request, answeredBy: reply) }
  }

  /// One command, so that what it needs is connected, and shows what becomes of it.
  private func sendOne(_ request: [UInt8], answeredBy reply: [UInt8]) throws {
    guard let client = clients.first else { return }
    request.withUnsafeBytes { worker.clientReceived(client, $0, nowMilliseconds: now) }
    var sent: [(link: LinkID, bytes: [UInt8])] = []
    worker.takeLinkOutput {
      sent.append(($0, Array($1)))
      return $1.count
    }
    if sent.isEmpty {
      try connectLinks { sent.append(($0, $1)) }
    }
    guard let (link, bytes) = sent.first, sent.count == 1 else {
      throw BenchmarkError(description: "the first command did not leave")
    }
    commandBytes = bytes.count
    reply.withUnsafeBytes { worker.linkReceived(link, $0, nowMilliseconds: now) }
    worker.takeClientOutput { _, _ in 0 }
  }

  /// Every client's commands, through the worker and back.
  func turn() throws {
    sent.withUnsafeBytes { bytes in
      for client in clients { worker.clientReceived(client, bytes, nowMilliseconds: now) }
    }
    worker.takeLinkOutput { link, bytes in
      self.due.append((link, bytes.count / self.commandBytes))
      return bytes.count
    }
    for (link, count) in due { answer(link, count) }
    due.removeAll(keepingCapacity: true)
    var outputBytes = 0
    worker.takeClientOutput {
      outputBytes += $1.count
      return 0
    }
    worker.takeActions { _ in }
    guard outputBytes == expectedBytes else {
      throw BenchmarkError(
        description: "clients got \(outputBytes) bytes of replies instead of \(expectedBytes)")
    }
  }

  /// Every client's commands are under way when all links are lost: how long that holds the worker
  /// up.
  func loseLinks() throws -> (commands: Int, duration: Duration) {
    sent.withUnsafeBytes { bytes in
      for client in clients { worker.clientReceived(client, bytes, nowMilliseconds: now) }
    }
    var lost: [(link: LinkID, count: Int)] = []
    worker.takeLinkOutput { link, bytes in
      lost.append((link, bytes.count / self.commandBytes))
      return bytes.count
    }
    let began = ContinuousClock.now
    for (link, _) in lost { worker.linkClosed(link, event: .closed, nowMilliseconds: now) }
    return (lost.reduce(0) { $0 + $1.count }, began.duration(to: .now))
  }

  /// In reads as they come, which cut replies in two.
  private func answer(_ link: LinkID, _ count: Int) {
    replies.withUnsafeBytes { bytes in
      var offset = 0
      let end = count * replyBytes
      while offset < end {
        let next = min(end, offset + Self.readBytes)
        worker.linkReceived(
          link, UnsafeRawBufferPointer(rebasing: bytes[offset..<next]), nowMilliseconds: now)
        offset = next
      }
    }
  }

  // MARK: Coming up

  /// Connects whatever the worker wants connected. `sent`: what leaves then that is no greeting.
  private func connectLinks(_ sent: (LinkID, [UInt8]) -> Void = { _, _ in }) throws {
    for _ in 0..<4 {
      var wanted: [LinkID] = []
      worker.takeActions { if case .connect(let link, _) = $0 { wanted.append(link) } }
      for link in wanted { worker.linkConnected(link, credentials: nil, nowMilliseconds: now) }
      var output: [(link: LinkID, bytes: [UInt8])] = []
      worker.takeLinkOutput {
        output.append(($0, Array($1)))
        return $1.count
      }
      for (link, bytes) in output {
        let answers = try greet(bytes)
        guard !answers.isEmpty else {
          sent(link, bytes)
          continue
        }
        answers.withUnsafeBytes { worker.linkReceived(link, $0, nowMilliseconds: now) }
      }
    }
    guard worker.statistics.linksReady > 0 else {
      throw BenchmarkError(description: "the shard did not accept the canned master")
    }
  }

  /// Answers a handshake; reads of sessions are left to be answered from the can.
  private func greet(_ request: [UInt8]) throws -> [UInt8] {
    var answers: [UInt8] = []
    var scanner = RequestScanner(limits: ScanLimits())
    try request.withUnsafeBytes { bytes in
      var offset = 0
      while let command = try scanner.next(in: bytes, from: offset) {
        let words = scanner.arguments.map {
          String(decoding: bytes[(offset + $0.start)..<(offset + $0.end)], as: UTF8.self)
        }
        answer(words, &answers)
        offset += command.byteCount
      }
    }
    return answers
  }

  private func answer(_ words: [String], _ answers: inout [UInt8]) {
    guard let name = words.first, !["HMGET", "MGET", "PTTL"].contains(name) else { return }
    switch words.prefix(2) {
    case ["HELLO", "2"], ["HELLO", "3"]:
      answers.writeArrayHeader(4)
      for word in ["id", "7", "role", "master"] { answers.writeBulk(word) }
    case ["INFO", "server"]: answers.writeBulk("redis_version:7.0.15\r\nrun_id:\(Self.runID)\r\n")
    default: answers.writeSimple("OK")
    }
  }
}
