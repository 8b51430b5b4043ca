// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Failovers: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Show timelines of recent failovers and outages.",
    discussion: """
      The daemon keeps the last 32 reports. Under systemd they survive restarts. Times and request \
      counts are this host's; other hosts keep their own reports.

      On a cluster, a report names its shard and appears once that shard is served again.
      """)

  @Argument(help: "The number of reports to show, newest first.") var count = 3
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let reply = try common.ask(["HOLDFAST.FAILOVERS", "\(max(0, count))"])
    format.print(reply, or: Self.text(reply, drawing: .forOutput))
  }

  static func text(_ reply: RESPValue, drawing: Drawing) -> String {
    let reports = (reply.elements ?? []).map { Timeline(drawing: drawing).text(Fields($0)) }
    return reports.isEmpty ? "No failovers or outages recorded.\n" : reports.joined(separator: "\n")
  }
}
