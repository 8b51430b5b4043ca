// SPDX-License-Identifier: Apache-2.0
import RESP
import RedisLab

/// A native session that client A keeps locked across the failover, while client B wants it too.
///
/// Each step prints its commands and replies, and throws if a reply is wrong.
struct LockedSession: Sendable {
  private static let data = #"{"cart":[7]}"#
  private static let changedData = #"{"cart":[7,9]}"#
  /// Outlasts a failover even on an overloaded machine.
  private static let lockMilliseconds = "300000"
  private static let creationsMax = 100

  private let holder: NarratedClient
  private let rival: NarratedClient
  private let id: String
  private let token: String
  private let fencing: Int64

  /// Creates a session on `master`, which must have none yet, and locks it.
  init(on master: Node, of lab: some Deployment, _ daemon: Daemon, _ terminal: Terminal)
    async throws
  {
    holder = NarratedClient(name: "A", client: try await daemon.connect(), terminal: terminal)
    rival = NarratedClient(name: "B", client: try await daemon.connect(), terminal: terminal)
    id = try await Self.create(by: holder, on: master, of: lab)
    let grant = try await holder.send(["SESSION.LOCK", id, "TTL", Self.lockMilliseconds])
    guard let token = grant.elements?.first?.text, let fencing = grant.elements?.last?.integerValue
    else { throw LabError.failed("client A did not get the lock") }
    self.token = token
    self.fencing = fencing
    try await expectBusyLock()
  }

  func read() async throws {
    try await holder.expect("the session's data", from: ["SESSION.GET", id]) {
      $0.elements?.first?.text == Self.data
    }
  }

  /// Shows that the lock is still held, then saves the session and lets client B lock it.
  func saveAndUnlock() async throws {
    try await expectBusyLock()
    let save = ["SESSION.SET", id, Self.changedData, "TOKEN", token]
    try await holder.expect("version 2", from: save) { $0 == .integer(2) }
    try await holder.expect("1", from: ["SESSION.UNLOCK", id, token]) { $0 == .integer(1) }
    try await rival.expect("a higher fencing number", from: ["SESSION.LOCK", id]) {
      ($0.elements?.last?.integerValue ?? fencing) > fencing
    }
  }

  private func expectBusyLock() async throws {
    try await rival.expect("LOCKBUSY", from: ["SESSION.LOCK", id]) { reply in
      guard case .error(let text) = reply else { return false }
      return text.hasPrefix("LOCKBUSY")
    }
  }

  /// On a cluster, the random ID selects the shard, so this can take several attempts.
  private static func create(
    by creator: NarratedClient, on master: Node, of lab: some Deployment
  ) async throws -> String {
    let command = ["SESSION.CREATE", data, "USER", "ann"]
    for _ in 0..<creationsMax {
      let reply = try await creator.client.command(command)
      guard let id = reply.elements?.first?.text else {
        throw LabError.failed("SESSION.CREATE returned \(reply)")
      }
      guard try await lab.storesSessions(on: master) else {
        try await creator.client.command("SESSION.DESTROY", id)
        continue
      }
      creator.show(command, reply)
      return id
    }
    throw LabError.failed("no session was stored on \(master)")
  }
}
