// SPDX-License-Identifier: Apache-2.0
import Gateway
import Glibc
import Proxy
import Settings

/// Looks up the users and groups of access rules on this host.
enum AccessWiring {
  /// The policy that the settings describe. Throws for a user or group that does not exist on this
  /// host, because the rule would silently match no client.
  static func policy(_ settings: Settings.Access) throws -> AccessPolicy {
    var policy = AccessPolicy()
    policy.adminUIDs = [0, geteuid()]
    if let group = settings.adminGroup, let gid = UnixListener.groupID(of: group) {
      policy.adminGIDs = [gid]
    }
    for rule in settings.rules {
      var wired = AccessPolicy.Rule(text: rule.text)
      wired.uids = try Set(rule.users.map { try known(uid($0), "user \($0)", rule) })
      wired.gids = try Set(
        rule.groups.map { try known(UnixListener.groupID(of: $0), "group \($0)", rule) })
      wired.kinds = Set(rule.kinds)
      wired.commands = Set(rule.commands)
      wired.keyPrefixes = rule.keys.map { Array($0.utf8) }
      wired.databases = Set(rule.databases)
      wired.namespaces = Set(rule.namespaces)
      wired.connectionsMax = rule.connections
      wired.requestsMax = rule.requests
      wired.bytesMax = rule.bytes
      policy.rules.append(wired)
    }
    return policy
  }

  private static func known(_ id: UInt32?, _ what: String, _ rule: AccessRule) throws -> UInt32 {
    guard let id else {
      throw WiringError(
        description:
          "access.rules: \(what) does not exist on this host; create it, or correct the rule "
          + "\"\(rule.text)\""
      )
    }
    return id
  }

  private static func uid(_ name: String) -> UInt32? {
    UInt32(name) ?? getpwnam(name).map { $0.pointee.pw_uid }
  }
}
