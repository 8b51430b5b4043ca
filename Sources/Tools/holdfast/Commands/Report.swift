// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import BuildInfo
import Platform
import Glibc
import RESP
import Wording

struct Report: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Print diagnostics for a bug report, without secrets.",
    discussion: """
      The report contains versions, status, non-default settings, doctor's findings, recent \
      failovers and events, metrics, and the end of the journal. It includes addresses, file names \
      and user names, also those of an app's users, but no passwords, session ids or session data.

        holdfast report > report.txt
      """)

  @OptionGroup var common: Common

  func run() throws {
    put("Holdfast report, \(timestamp(HostClock.wallMilliseconds))\n")
    for (title, text) in parts {
      put("\n== \(title)\n")
      do {
        put(cleanLines(try text()))
      } catch {
        put("Unavailable: \(clean("\(error)"))\n")
      }
    }
  }

  private var parts: [(title: String, text: () throws -> String)] {
    [
      ("Host", { Self.host + "holdfast \(versionAndCommit)\n" }),
      ("Status", { StatusScreen().text(Fields(try ask("HOLDFAST.STATUS"))) }),
      ("Non-default settings", { Config.Show.table(try ask("HOLDFAST.CONFIG")) }),
      ("Doctor", { FindingList(drawing: Drawing(columns: 100)).text(try rows("HOLDFAST.DOCTOR")) }),
      (
        "Failovers and outages",
        { Failovers.text(try ask("HOLDFAST.FAILOVERS"), drawing: Drawing()) }
      ),
      (
        "Events",
        { try rows("HOLDFAST.EVENTS").suffix(200).map { EventLine().text($0) + "\n" }.joined() }
      ),
      ("Clients", { ClientTable().text(try rows("HOLDFAST.CLIENTS")) }),
      ("Metrics", { try ask("HOLDFAST.METRICS").text ?? "" }),
      (
        "Journal",
        { Subprocess.shell("journalctl -u 'holdfastd*' -n 300 --no-pager -o short-iso 2>&1") }
      ),
    ]
  }

  /// Each part uses its own connection, so one failure does not affect the others.
  private func ask(_ words: String...) throws -> RESPValue { try ask(words) }

  private func rows(_ words: String...) throws -> [Fields] {
    (try ask(words).elements ?? []).map { Fields($0) }
  }

  private func ask(_ words: [String]) throws -> RESPValue {
    try common.ask(words, timeoutSeconds: 20)
  }

  private static var host: String {
    Subprocess.shell(
      "uname -srm; sed -n 's/^PRETTY_NAME=//p' /etc/os-release; uptime -p 2>/dev/null")
  }
}
