// SPDX-License-Identifier: Apache-2.0
import Doctor
import Glibc
import Settings

/// The options of `holdfast init`.
package struct SetupRequest: Sendable {
  /// The two kinds of server. The raw value is the configuration section and the options' prefix.
  package enum Role: String, Sendable {
    case sentinel, redis

    var port: Int { self == .sentinel ? 26379 : 6379 }
  }

  package struct Login: Sendable {
    package var username: String?
    package var passwordFile: String?

    package init(username: String? = nil, passwordFile: String? = nil) {
      self.username = username
      self.passwordFile = passwordFile.map(absolutePath)
    }
  }

  package struct TLSOptions: Sendable {
    var isEnabled: Bool
    let caFile: String?
    let certificateFile: String?
    let keyFile: String?
    let serverName: String?

    package init(
      isEnabled: Bool = false, caFile: String? = nil, certificateFile: String? = nil,
      keyFile: String? = nil, serverName: String? = nil
    ) {
      self.isEnabled =
        isEnabled || [caFile, certificateFile, keyFile, serverName].contains { $0 != nil }
      self.caFile = caFile.map(absolutePath)
      self.certificateFile = certificateFile.map(absolutePath)
      self.keyFile = keyFile.map(absolutePath)
      self.serverName = serverName
    }
  }

  package static let defaultOutput = Settings.defaultFile

  /// Addresses or URLs. Each element may be a comma-separated list.
  package var addresses: [String]
  /// What the addresses are, or nil to ask the server.
  package var role: Role?
  /// Whether the addresses must be nodes of a cluster.
  package var isCluster = false
  package var master: String?
  package var sentinel = Login()
  package var redis = Login()
  package var tls = TLSOptions()
  package var output = defaultOutput
  package var listen: String?
  package var replacesConfiguration = false
  /// The recommended features to leave off.
  package var declined: Set<Feature> = []
  /// The features to turn on, even if `init` would not.
  package var chosen: Set<Feature> = []
  /// Whether the Redis hosts are guarded, or delay their restarts.
  package var hasSafeRestarts = false

  /// `redis.addressMap` of the file that is replaced.
  var addressMap = AddressMap()
  var previous = PreviousSettings()

  package init(addresses: [String]) { self.addresses = addresses }

  /// Whether the file is a guard's.
  var isForGuard: Bool { GuardDropIn.isSettingsFile(absolutePath(output)) }

  func login(_ role: Role) -> Login { role == .sentinel ? sentinel : redis }

  /// Whether the password file is one that the systemd unit passes to the daemon. The daemon's user
  /// cannot read it directly, so the configuration must not name it.
  func usesCredential(_ role: Role) -> Bool {
    listen == nil && login(role).passwordFile == "/etc/credstore/\(role.rawValue)-password"
  }
}

/// Why `holdfast init` stopped. The text states the problem and the fix, and contains no secret.
package struct SetupError: Error, CustomStringConvertible {
  package let description: String
  /// Whether the address answered, but as another kind of server.
  let isWrongServer: Bool
  /// Whether the server needs a password, or another one.
  let isLoginRefused: Bool

  init(_ description: String, isWrongServer: Bool = false, isLoginRefused: Bool = false) {
    self.isLoginRefused = isLoginRefused
    self.description = description
    self.isWrongServer = isWrongServer
  }
}

/// The daemon has a different working directory, so the configuration needs absolute paths.
package func absolutePath(_ path: String) -> String {
  guard !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
  defer { free(directory) }
  let base = String(cString: directory)
  return (base == "/" ? "" : base) + "/" + path.dropFirst(path.hasPrefix("./") ? 2 : 0)
}
