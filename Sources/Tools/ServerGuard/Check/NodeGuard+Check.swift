// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Monitor
import NIOSSL
import Settings

// Tries what a start or a stop would need, as the current user, and changes nothing.
extension NodeGuard {
  /// Returns each problem with its fix.
  package func check(_ command: ServerCommand, isOffline: Bool) async -> [String] {
    var problems: [String] = command.problems(with: node) + fileProblems
    do {
      let topology = try topology(of: node)
      if node.isCluster { _ = try node.savedTable(usesTLS: false) }
      if let problem = try tlsProblem(readSettings().redis) { return problems + [problem] }
      if !isOffline { problems += try await topology.problems() }
    } catch {
      let isDenied = "\(error)".lowercased().contains("permission denied")
      let fix = " Give the file the group \(Self.groupName) and mode 0640."
      problems.append("\(error)" + (isDenied ? fix : ""))
    }
    return problems
  }

  /// The last line of a check that passes. Any notes precede it.
  package static let successMessage = "Found no problem."

  /// Information for the operator that does not fail the check.
  package var notes: [String] { [DataFiles(of: node).keptNote].compactMap { $0 } }

  private static var groupName: String {
    getgrgid(getegid()).map { String(cString: $0.pointee.gr_name) } ?? "\(getegid())"
  }

  private var fileProblems: [String] {
    let directory = node.inDataDirectory("")
    let written: [String] = [node.path] + node.paths.dropFirst().filter(Self.hasReplicaOf)
    var problems: [String] = (written + [directory]).compactMap { path in
      guard access(path, W_OK) != 0 else { return nil }
      let code = errno
      let fix =
        code == EROFS ? "Add it to the unit's ReadWritePaths=" : "Make it writable for Redis' user"
      return "The guard cannot write \(path): \(String(cString: strerror(code))). \(fix)."
    }
    let override = node.inDataDirectory(Self.overrideName)
    if access(override, F_OK) == 0 {
      problems.append("\(override) exists, so the next start would skip all checks. Delete it.")
    }
    return problems
  }

  private static func hasReplicaOf(_ path: String) -> Bool {
    ((try? NodeFile.lines(of: path)) ?? []).contains(where: NodeFile.isReplicaOf)
  }

  /// Checks that the TLS settings of the guard and the node match. It compares their files, because
  /// the running node may not use its new settings yet.
  private func tlsProblem(_ redis: Settings.Redis) -> String? {
    let hasTLSPort = node.ports.contains(where: \.usesTLS)
    if hasTLSPort, let problem = certificateProblem { return problem }
    // Skips the comparison if the node is reached through a tunnel, which may add or remove TLS.
    let announced = node[node.isCluster ? "cluster-announce-port" : "replica-announce-port"] ?? "0"
    guard redis.addressMap.isEmpty, ([0] + node.ports.map(\.number)).contains(Int(announced) ?? 0)
    else { return nil }
    let fix = "Repeat 'holdfast init' for the guard's file with --force and the right TLS options."
    guard redis.tls.enabled else {
      let announcesTLS = !node.isCluster && node["tls-replication"]?.lowercased() == "yes"
      guard hasTLSPort, announcesTLS || node.ports.count == 1 else { return nil }
      return "\(node.path) turns on TLS, but the guard's settings do not. \(fix)"
    }
    guard hasTLSPort else { return "The guard uses TLS, but \(node.path) has no tls-port. \(fix)" }
    let needsCertificate = (node["tls-auth-clients"] ?? "yes").lowercased() == "yes"
    return needsCertificate && redis.tls.certificateFile == nil
      ? "\(node.path) requires a client certificate, but the guard has none. \(fix)" : nil
  }

  private var certificateProblem: String? {
    guard let path = node["tls-cert-file"].map(node.inDataDirectory),
      (try? BeaconServer.context(for: node)) != nil,
      let end = try? NIOSSLCertificate.fromPEMFile(path).first?.notValidAfter
    else {
      return "Cannot use tls-cert-file and tls-key-file of \(node.path). Check that they match, "
        + "and that the group \(Self.groupName) can read them."
    }
    return end < time(nil) ? "The certificate \(path) has expired. Renew it." : nil
  }
}

extension Servers {
  /// Returns the permission and connection problems on these servers. A server that is down counts
  /// only if it is a node, and at least half of the nodes fail to answer.
  func problems(at addresses: [NodeAddress], as role: ServerProbe.HandoverRole) async -> [String] {
    let answers: Answers<[String]> = await Answers(of: addresses) {
      if role != .sentinel { _ = try await probe.link(to: $0).report() }
      return try await probe.missingRules(at: $0, as: role)
    }
    let areTooFew = role != .sentinel && answers.values.count <= answers.failures.count
    return addresses.distinct.compactMap { address in
      guard let rules = answers[address] else {
        let matters = areTooFew || answers.failures[address]?.isRejection == true
        return matters ? "\(answers.silence(of: address))." : nil
      }
      return rules.isEmpty
        ? nil : "Grant \(rules.joined(separator: " ")) to the guard's user on \(address)."
    }
  }
}
