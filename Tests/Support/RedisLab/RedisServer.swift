// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A server executable: an installed server, or the `redis-check-rdb` of Debian's redis-tools,
/// which is the same binary.
package struct RedisServer: Equatable, Sendable {
  /// The path of the executable.
  package let executable: String
  /// The `argv[0]` to run it with. `redis-check-rdb` and `redis-server` are one binary, which
  /// chooses its behavior by this name.
  package let name: String

  /// Variables that name server executables. Child processes do not inherit them, because the
  /// daemon would treat them as unknown settings.
  private static let variable = "HOLDFAST_REDIS_SERVER"
  private static let nextVariable = "HOLDFAST_NEXT_REDIS_SERVER"
  static let variables = [variable, nextVariable]

  /// The target of a rolling upgrade, from `HOLDFAST_NEXT_REDIS_SERVER`; nil if that is unset.
  package static var next: RedisServer? {
    environmentValue(nextVariable).map { RedisServer(executable: $0, name: name(of: $0)) }
  }

  /// Returns the server named by `HOLDFAST_REDIS_SERVER`, or else `redis-server`, `valkey-server`
  /// or their `check-rdb` binaries from `PATH`.
  /// - Throws: `LabError.failed`, which says what to install.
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
