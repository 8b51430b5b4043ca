// SPDX-License-Identifier: Apache-2.0
import Glibc

/// The systemd service behind a socket: `holdfastd.service`, or an instance of the template.
struct DaemonUnit {
  let name: String
  private let shell: (String) -> String

  /// Finds the service whose socket unit listens on `socket`. Returns nil if there is none, as for
  /// a daemon in a container.
  ///
  /// - Parameter shell: Runs a command line and returns its output.
  init?(socket: String, shell: @escaping (String) -> String) {
    let output = shell(
      "systemctl show -p Id -p Listen holdfastd.socket 'holdfastd@*.socket' 2>/dev/null")
    let path = Self.resolved(socket)
    let unit = output.split(separator: "\n\n").map { $0.split(separator: "\n") }.first { lines in
      Self.values(in: lines, "Listen=", " (Stream)").contains { Self.resolved($0) == path }
    }
    guard let stem = Self.values(in: unit ?? [], "Id=", ".socket").first, !stem.contains("'")
    else { return nil }
    name = stem + ".service"
    self.shell = shell
  }

  /// The unit's `TimeoutStopSec`, or nil if there is no limit.
  var stopMilliseconds: Int64? {
    let label = name.utf8.map { (byte: UInt8) -> String in
      let character = Character(Unicode.Scalar(byte))
      let isPlain = character.isASCII && (character.isLetter || character.isNumber)
      return isPlain ? String(character) : "_" + String(byte, radix: 16)
    }
    // `busctl` prints `t 20000000`, in microseconds; `systemctl show` would print `20s`.
    let reply = shell(
      "busctl get-property org.freedesktop.systemd1 /org/freedesktop/systemd1/unit/"
        + "\(label.joined()) org.freedesktop.systemd1.Service TimeoutStopUSec 2>/dev/null")
    return reply.split(whereSeparator: \.isWhitespace).last.flatMap { Int64($0) }.map { $0 / 1000 }
  }

  /// The unit's `IPAddressAllow` list. Empty if the unit filters no addresses.
  var allowedNetworks: [String] {
    property("IPAddressDeny").isEmpty ? [] : property("IPAddressAllow")
  }

  private func property(_ property: String) -> [String] {
    shell("systemctl show --value -p \(property) '\(name)' 2>/dev/null")
      .split(whereSeparator: \.isWhitespace).map(String.init)
  }

  private static func values(in lines: [Substring], _ prefix: String, _ suffix: String) -> [String]
  {
    lines.filter { $0.hasPrefix(prefix) && $0.hasSuffix(suffix) }
      .map { String($0.dropFirst(prefix.count).dropLast(suffix.count)) }
  }

  /// The path without symbolic links, such as `/var/run`.
  private static func resolved(_ path: String) -> String {
    guard let real = realpath(path, nil) else { return path }
    defer { free(real) }
    return String(cString: real)
  }
}
