// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The server program: an installed one, or the one that Debian's redis-tools hides.
package struct RedisServer: Equatable, Sendable {
  /// The file that is run.
  package let executable: String
  /// The name it is run under. `redis-check-rdb` is the same binary as `redis-server` and decides
  /// by its own name what to be.
  package let name: String

  /// They name programs. For the lab alone: a daemon would take them for settings that it does not
  /// know.
  private static let variable = "HOLDFAST_REDIS_SERVER"
  private static let nextVariable = "HOLDFAST_NEXT_REDIS_SERVER"
  static let variables = [variable, nextVariable]

  /// The target of a rolling upgrade, from `HOLDFAST_NEXT_REDIS_SERVER`; nil if that is unset.
  package static var next: RedisServer? {
    environmentValue(nextVariable).map { RedisServer(executable: $0, name: name(of: $0)) }
  }

  /// `HOLDFAST_REDIS_SERVER`, else `redis-server` or `valkey-server` in PATH, else
  /// `redis-check-rdb`.
  /// - Throws: `LabError.failed`, which names what to install.
  package static func find() throws -> RedisServer {
    if let path = environmentValue(variable) {
      guard access(path, X_OK) == 0 else {
        throw LabError.failed(
          "HOLDFAST_REDIS_SERVER is \(path), which is not executable")
      }
      return RedisServer(executable: path, name: name(of: path))
    }
    let folders = (environmentValue("PATH") ?? "/usr/local/bin:/usr/bin:/bin").split(separator: ":")
    for program in ["redis-server", "valkey-server", "redis-check-rdb", "valkey-check-rdb"] {
      for folder in folders {
        let path = "\(folder)/\(program)"
        if access(path, X_OK) == 0 { return RedisServer(executable: path, name: name(of: path)) }
      }
    }
    throw LabError.failed(
      "no redis-server, valkey-server or redis-check-rdb in PATH: install redis-tools "
        + "(no service is needed), or name a server in HOLDFAST_REDIS_SERVER")
  }

  private static func name(of path: String) -> String {
    path.contains("valkey") ? "valkey-server" : "redis-server"
  }
}
