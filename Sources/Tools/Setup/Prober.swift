// SPDX-License-Identifier: Apache-2.0
import Failover
import NIOSSL
import RESP
import Monitor
import Settings

/// Queries the servers of one role, and turns failures into advice about the command's options.
struct Prober: Sendable {
  /// Nil for servers of an unknown kind, which are queried without a password.
  private let role: SetupRequest.Role?
  private let probe: ServerProbe
  let hasPassword: Bool
  /// The ACL user that it logs in as.
  let user: String
  private let usesTLS: Bool
  private let map: AddressMap

  init(
    _ role: SetupRequest.Role?, login: SetupRequest.Login, tls: TLS?, map: AddressMap = AddressMap()
  ) throws(SetupError) {
    var credentials: Credentials?
    if let role, let file = login.passwordFile {
      // Follow no link that Redis' user controls, or that user could make root send any file to its
      // server as a password.
      let entry = try DirectoryEntry.find(file, followsLink: true)
      let exposed = entry.flatMap { $0.serviceUser(controlling: $0.name) == nil ? nil : $0.path }
      credentials = try ServerAccess.login(
        login.username, exposed ?? file, "--\(role.rawValue)-password-file",
        followsLink: exposed == nil)
    }
    self.role = role
    self.map = map
    probe = ServerProbe(credentials: credentials, tls: tls)
    hasPassword = credentials != nil
    user = credentials?.username ?? "default"
    usesTLS = tls != nil
  }

  /// Returns the server's `HELLO` fields, and its replies to the commands.
  func ask(
    _ commands: [[String]] = [], at address: NodeAddress
  ) async throws(SetupError) -> (hello: [String: RESPValue], replies: [RESPValue]) {
    let replies: [RESPValue]
    do throws(ConnectionError) {
      replies = try await probe.ask([["HELLO", "2"]] + commands, at: map.reachable(address))
    } catch {
      if case .authentication(let text) = error.failure { throw refusal(text, at: address) }
      throw SetupError("\(address): \(advice(error.failure))")
    }
    if case .error(let text)? = replies.first { throw refusal(text, at: address) }
    return (replies.first?.dictionary ?? [:], Array(replies.dropFirst()))
  }

  func askAnonymously(_ command: [String], at address: NodeAddress) async -> RESPValue? {
    var anonymous = probe
    anonymous.credentials = nil
    return try? await anonymous.ask([command], at: map.reachable(address)).first
  }

  private func refusal(_ reply: String, at address: NodeAddress) -> SetupError {
    SetupError("\(address): \(advice(reply))", isLoginRefused: Self.isLoginRefusal(reply))
  }

  private static func isLoginRefusal(_ reply: String) -> Bool {
    reply.hasPrefix("NOAUTH") || reply.hasPrefix("WRONGPASS")
  }

  private var passwordOption: String {
    role.map { "--\($0.rawValue)-password-file" }
      ?? "--sentinel-password-file for a sentinel, or --redis-password-file for Redis"
  }

  private func advice(_ failure: ProbeFailure) -> String {
    switch failure {
    case .refused: return "connection refused. Check the address, and that the server is running."
    case .tls(let reason):
      return "TLS failed (\(reason)). Check --tls-ca-file, --tls-server-name and, if the server "
        + "requires a client certificate, --tls-cert-file."
    case .authentication(let text): return advice(text)
    case .timedOut, .unreachable, .malformed:
      let tls = usesTLS ? "whether the server uses TLS" : "whether the server needs --tls"
      return "\(failure.reason). Check the address, the firewall, and \(tls)."
    case .busy: return "\(failure.reason)."
    }
  }

  /// Advice for an error reply to `AUTH` or `HELLO`.
  private func advice(_ reply: String) -> String {
    if reply.hasPrefix("DENIED") {
      return "the server is in protected mode. Give it a password, then pass \(passwordOption)."
    }
    if reply.hasPrefix("ERR unknown command") {
      return "the server does not support HELLO. Holdfast needs Redis 6.2 or later."
    }
    guard Self.isLoginRefusal(reply) else { return reply }
    guard hasPassword, let role else {
      return "the server requires a password. Put it in a file and pass \(passwordOption)."
    }
    return "the password was rejected. Check \(passwordOption) and --\(role.rawValue)-username."
  }
}

extension SetupRequest.TLSOptions {
  /// A client that verifies the certificate chain and the name, as the daemon does by default.
  func client() throws(SetupError) -> TLS {
    do throws(TLSContext.Failure) {
      let context = try TLSContext.client(
        caFile: caFile, certificateFile: certificateFile, keyFile: keyFile)
      return TLS(context: { context }, serverName: serverName)
    } catch {
      switch error {
      case .unreadable(let role, let path, let reason), .invalid(let role, let path, let reason):
        let name = role == .caFile ? "ca" : role == .keyFile ? "key" : "cert"
        throw SetupError("Cannot use --tls-\(name)-file \(path): \(reason).")
      case .keyMismatch:
        throw SetupError("The key in --tls-key-file does not match --tls-cert-file.")
      }
    }
  }
}
