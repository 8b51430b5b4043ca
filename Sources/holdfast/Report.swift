// SPDX-License-Identifier: Apache-2.0
import Clocks
import Glibc
import RESP
import Wording

struct Report: Command {
  static let manual = Manual(
    abstract: "All that a bug report needs, as one text, and no secret.",
    discussion: """
      Versions, status, changed settings, what the doctor finds, the last failovers and events, figures, \
      and the journal's last lines. Addresses, users' and files' names are in it; passwords, session ids and data are not. \
      A part that cannot be had says why.

        holdfast report > report.txt
      """)

  let common = Common()

  func run() throws {
    put("Holdfast's report of \(EventLine.time(HostClock.wallMilliseconds)), in this host's time\n")
    for (title, text) in parts {
      put("\n== \(title)\n")
      do {
        put(cleanLines(try text()))
      } catch {
        put("not to be had: \(clean("\(error)"))\n")
      }
    }
  }

  private var parts: [(title: String, text: () throws -> String)] {
    [
      ("This host", { Self.host + "holdfast \(Holdfast.version)\n" }),
      ("Status", { StatusScreen().text(Fields(try ask("HOLDFAST.STATUS"))) }),
      ("Settings that are not as by default", { Config.Show.table(try ask("HOLDFAST.CONFIG")) }),
      ("Doctor", { FindingList().text(try rows("HOLDFAST.DOCTOR")) }),
      (
        "Failovers and outages",
        { try rows("HOLDFAST.FAILOVERS", "32").map { Timeline().text($0) }.joined(separator: "\n") }
      ),
      (
        "Events",
        { try rows("HOLDFAST.EVENTS").suffix(200).map { EventLine().text($0) + "\n" }.joined() }
      ),
      ("Clients", { ClientTable().text(try rows("HOLDFAST.CLIENTS")) }),
      ("Figures", { try ask("HOLDFAST.METRICS").text ?? "" }),
      (
        "Journal",
        { Shell.output("journalctl -u 'holdfastd*' -n 300 --no-pager -o short-iso 2>&1") }
      ),
    ]
  }

  /// Asks on a connection of its own, so that a part that fails takes no other with it.
  private func ask(_ words: String...) throws -> RESPValue { try ask(words) }

  private func rows(_ words: String...) throws -> [Fields] {
    (try ask(words).elements ?? []).map { Fields($0) }
  }

  private func ask(_ words: [String]) throws -> RESPValue {
    let connection = try DaemonConnection(
      path: common.path, password: try common.password(), timeoutSeconds: 20)
    let answer = try connection.command(words)
    guard case .error(let text) = answer else { return answer }
    throw DaemonConnection.Failure(description: text)
  }

  private static var host: String {
    Shell.output("uname -srm; sed -n 's/^PRETTY_NAME=//p' /etc/os-release; uptime -p 2>/dev/null")
  }
}

/// Runs other programs.
enum Shell {
  private static let bytesMax = 1 << 20

  /// Returns what a command line prints, at most a mebibyte of it; empty where it cannot be run.
  static func output(_ line: String) -> String {
    guard let pipe = popen(line, "r") else { return "" }
    defer { pclose(pipe) }
    var bytes: [UInt8] = []
    var part = [UInt8](repeating: 0, count: 4096)
    while bytes.count < bytesMax {
      let count = fread(&part, 1, part.count, pipe)
      guard count > 0 else { break }
      bytes += part.prefix(count)
    }
    return String(decoding: bytes, as: UTF8.self)
  }
}
