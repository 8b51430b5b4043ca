// SPDX-License-Identifier: Apache-2.0
import Failover
import RESP

// Applies changed directives and certificates to a host's nodes and sentinel.
extension Installer {
  /// Long enough for a server to reject its file.
  private static let startTime = Duration.seconds(2)

  /// - Parameters:
  ///   - changes: One list for each of ``servers``.
  ///   - waits: Whether a restarted server can become ready, which needs the masters.
  func reconfigureServers(on own: String, _ changes: [[DirectiveChange]], renews: Bool, waits: Bool)
    async throws
  {
    // A restarted sentinel could not connect to a node whose certificate has expired.
    if renews { try await reloadCertificates(on: own) }
    for (server, changes) in zip(servers, changes) {
      try host.createDataDirectory(of: server)
      guard !changes.isEmpty || renews else { continue }
      if !changes.isEmpty {
        // The values can be secrets.
        log("Changing \(changes.map(\.key).joined(separator: ", ")) in \(server.path).")
      }
      if try await !applyWhileRunning(changes, to: server, on: own) {
        try await restart(server, on: own, with: changes, waits: waits)
      }
    }
  }

  private func reloadCertificates(on own: String) async throws {
    for node in servers where try node != .sentinel && host.isActive(node.unit) {
      // Redis then rereads all of its TLS files.
      try await client.require(
        ["CONFIG", "SET", "tls-cert-file", HostBundle.certificatePath], at: node.address(on: own))
    }
  }

  func changes(of server: Server) throws -> [DirectiveChange] {
    guard try !host.isUnused(server.path), let old = try record.text(of: server.path) else {
      throw SetupError(
        "\(server.path) has lost its settings and role. Restore it, or rebuild the host.")
    }
    return try DirectiveChange.between(ServerFile(text: old), bundle[server])
  }

  /// Returns false if the server must restart instead. A sentinel has no `CONFIG SET`.
  private func applyWhileRunning(_ changes: [DirectiveChange], to server: Server, on own: String)
    async throws -> Bool
  {
    guard server != .sentinel, try host.isActive(server.unit) else {
      return false
    }
    let address = server.address(on: own)
    var needsRestart = changes.contains { $0.command == nil }
    let recorded = ServerFile(text: try record.text(of: server.path) ?? "")
    var applied = recorded
    func save(_ key: String, from file: ServerFile) async throws {
      try await client.require(["CONFIG", "REWRITE"], at: address)
      applied.replace(key, with: file.lines(of: key))
      try record.save(applied.text, as: server.path)
    }
    var reversals: [(key: String, command: [String])] = []
    for change in changes {
      guard let command = change.command else { continue }
      let reversal = try await reversal(of: command, at: address)
      guard case .error(let text) = try await client.ask(command, at: address) else {
        if let reversal { reversals.append((change.key, reversal)) }
        try await save(change.key, from: bundle[server])
        continue
      }
      if text.contains("immutable") || text.contains("protected") {
        needsRestart = true
        continue
      }
      for (key, command) in reversals.reversed() {
        try await client.require(command, at: address)
        try await save(key, from: recorded)
      }
      // The reply can quote a password.
      let reason = text.contains("Unknown option") ? "unknown name" : "invalid value"
      throw SetupError("\(address) rejects '\(change.key)' in \(source)\(server.path): \(reason).")
    }
    if !needsRestart { log("Reconfigured \(server.unit) without a restart.") }
    return !needsRestart
  }

  /// The command that undoes a `CONFIG SET`; nil for a change of a user.
  private func reversal(of command: [String], at address: NodeAddress) async throws -> [String]? {
    guard command[0] == "CONFIG" else { return nil }
    let reply = try await client.ask(["CONFIG", "GET", command[2]], at: address)
    return reply.elements?.last?.text.map { command.dropLast() + [$0] }
  }

  private func restart(
    _ server: Server, on own: String, with changes: [DirectiveChange], waits: Bool
  ) async throws {
    try await requireOthersReady(toRestart: server)
    log("Restarting \(server.unit).")
    let recorded = try record.text(of: server.path) ?? ""
    let previous = try restart(server, recording: bundle[server].text) { file in
      for change in changes { change.apply(to: &file) }
    }
    let began = ContinuousClock.now
    let limit = server == .sentinel ? Self.failoverTime : Self.syncTime
    try await wait(for: manifest.hosts, limit: limit) { census in
      guard let reason = census.whyUnready([server.address(on: own)]) else { return nil }
      guard !changes.isEmpty, try host.hasFailed(server.unit) else {
        let isOver = !waits && .now > began + Self.startTime
        return isOver ? nil : "\(reason); see journalctl -u \(server.unit)"
      }
      // Roll back. Redis has no way to check a file other than starting with it.
      try restart(server, recording: recorded) { file in
        for change in changes { file.replace(change.key, with: previous.lines(of: change.key)) }
      }
      throw SetupError(
        "\(server.unit) does not start with the changes in \(source)\(server.path), so install "
          + "has undone those that need a restart. See journalctl -u \(server.unit).")
    }
  }

  /// Returns the server's file as it was before the edit.
  @discardableResult
  private func restart(_ server: Server, recording text: String, edit: (inout ServerFile) -> Void)
    throws -> ServerFile
  {
    // Until it has stopped, the server or its guard may rewrite the file.
    try host.systemctl("stop", server.unit)
    let previous = ServerFile(text: try FileTree.read(server.path))
    var file = previous
    edit(&file)
    try host.put(file.text, at: server.path)
    try record.save(text, as: server.path)
    if try host.hasFailed(server.unit) { try host.systemctl("reset-failed", server.unit) }
    try host.systemctl("start", "--no-block", server.unit)
    return previous
  }

  func requireOthersReady(toRestart server: Server) async throws {
    guard !isForced, try host.isActive(server.unit) else { return }
    try await wait(for: otherHosts, limit: Self.failoverTime) { census in
      census.whyUnready(otherHosts.map(server.address)).map {
        "\(server.unit) must restart, but \($0); repair that server first, or use --force"
      }
    }
  }
}
