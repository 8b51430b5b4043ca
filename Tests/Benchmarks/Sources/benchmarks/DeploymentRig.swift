// SPDX-License-Identifier: Apache-2.0
import Failover
import Proxy
import RESP

/// A worker between clients that repeat their requests and a deployment's canned masters.
final class DeploymentRig {
  /// The most that one read from a socket returns.
  private static let readBytes = 64 << 10

  /// The commands themselves, then up to two rounds that confirm their replication.
  private static let roundTripsMax = 3

  private let worker: Worker
  private var clients: [(id: ClientID, requests: [UInt8])] = []
  private let expectedBytes: Int
  /// The master at the other end of each link, by the link's index.
  private var masters: [CannedMaster?] = []
  private var due: [(link: LinkID, replies: [UInt8])] = []
  /// The clock is stopped, because periodic work is not part of a command.
  private let now: Int64 = 1_000

  /// - Parameters:
  ///   - requests: What each client sends in one iteration.
  ///   - replies: What each client must receive in one iteration.
  ///   - bodyBytes: The size of the values that the masters return.
  init(_ deployment: Deployment, requests: [[UInt8]], replies: [UInt8], bodyBytes: Int) throws {
    worker = try deployment.makeWorker(nowMilliseconds: now)
    expectedBytes = requests.count * replies.count
    try connectLinks(bodyBytes: bodyBytes)
    clients = requests.map { (worker.clientConnected(peer: nil, nowMilliseconds: now), $0) }
    // Session commands send more on first use, and may open further links.
    for _ in 0..<3 { try warmUp(expecting: replies, bodyBytes: bodyBytes) }
    let busy = Set(masters.compactMap { $0 }.filter(\.hasServedKeys).map(\.runID))
    guard busy.count == deployment.shardCount else {
      throw BenchmarkError(description: "the requests reached only \(busy.count) shards")
    }
  }

  /// Passes every client's requests through the worker and back.
  func runIteration() throws {
    sendRequests()
    var outputBytes = 0
    for _ in 0..<Self.roundTripsMax where outputBytes < expectedBytes {
      try answerLinks()
      worker.takeClientOutput {
        outputBytes += $1.count
        return 0
      }
      worker.takeActions { _ in }
    }
    guard outputBytes == expectedBytes else {
      throw BenchmarkError(
        description: "clients got \(outputBytes) bytes of replies instead of \(expectedBytes)")
    }
  }

  private func sendRequests() {
    for (id, requests) in clients {
      requests.withUnsafeBytes { worker.clientReceived(id, $0, nowMilliseconds: now) }
    }
  }

  private func answerLinks() throws {
    var failure: (any Error)?
    worker.takeLinkOutput { link, bytes -> Int in
      do {
        if let master = self.masters[link.slot] {
          self.due.append((link, try master.replies(to: bytes)))
        }
      } catch {
        failure = error
      }
      return bytes.count
    }
    if let failure { throw failure }
    for (link, replies) in due {
      replies.withUnsafeBytes { bytes in
        for start in stride(from: 0, to: bytes.count, by: Self.readBytes) {
          let read = bytes[start..<min(bytes.count, start + Self.readBytes)]
          worker.linkReceived(link, UnsafeRawBufferPointer(rebasing: read), nowMilliseconds: now)
        }
      }
    }
    due.removeAll(keepingCapacity: true)
  }

  // MARK: Setup

  /// Opens the links that the worker asks for, and answers everything that it sends on them.
  private func connectLinks(bodyBytes: Int) throws {
    for _ in 0..<4 {
      var wanted: [(link: LinkID, port: Int)] = []
      worker.takeActions {
        if case .connect(let link, let address) = $0 { wanted.append((link, address.port)) }
      }
      for (link, port) in wanted {
        while masters.count <= link.slot { masters.append(nil) }
        masters[link.slot] = CannedMaster(runID: Deployment.runID(port: port), bodyBytes: bodyBytes)
        worker.linkConnected(link, credentials: nil, nowMilliseconds: now)
      }
      try answerLinks()
    }
  }

  /// Runs an untimed iteration, which may take several round trips, and checks its replies.
  private func warmUp(expecting replies: [UInt8], bodyBytes: Int) throws {
    sendRequests()
    var received: [ClientID: [UInt8]] = [:]
    for _ in 0..<4 {
      try connectLinks(bodyBytes: bodyBytes)
      worker.takeClientOutput {
        received[$0, default: []] += $1
        return 0
      }
    }
    for (id, _) in clients where received[id] != replies {
      let text = String(decoding: received[id] ?? [], as: UTF8.self)
      throw BenchmarkError(description: "a client got unexpected replies: \(text)")
    }
  }
}
