// SPDX-License-Identifier: Apache-2.0
import Failover
import Monitor
import NIOSSL
import RESP
import Resolver
import Settings

/// Lets a command reach the servers directly, with the logins and TLS of a configuration file.
package enum ServerAccess {
  package static func login(
    _ user: String?, _ file: String?, _ origin: String, followsLink: Bool = true
  ) throws(SetupError)
    -> Credentials?
  {
    guard let file else { return nil }
    do throws(SecretFileError) {
      return Credentials(
        username: user, password: try SecretFile(file).read(followsLink: followsLink))
    } catch {
      // The path is not quoted, because people pass the password itself by mistake.
      throw SetupError("Cannot use \(origin): \(error.reason).")
    }
  }

  package static func probe(
    _ login: Credentials?, _ tls: Settings.TLS, _ addressMap: [Settings.AddressMapping]
  ) throws(SetupError) -> ServerProbe {
    let names = NameResolver()
    for entry in addressMap {
      names.map(
        .init(host: entry.announced.host, port: entry.announced.port),
        to: .init(host: entry.reachable.host, port: entry.reachable.port))
    }
    guard tls.enabled else { return ServerProbe(credentials: login, tls: nil, names: names) }
    do throws(TLSContext.Failure) {
      let context = try TLSContext.client(
        caFile: tls.caFile, certificateFile: tls.certificateFile, keyFile: tls.keyFile,
        verify: tls.verify)
      let client = TLS(context: { context }, serverName: tls.serverName)
      return ServerProbe(credentials: login, tls: client, names: names)
    } catch {
      switch error {
      case .unreadable(let role, let path, let reason), .invalid(let role, let path, let reason):
        throw SetupError("Cannot use the TLS \(role.rawValue) \(path): \(reason).")
      case .keyMismatch:
        throw SetupError("The TLS keyFile does not match the certificateFile.")
      }
    }
  }
}
