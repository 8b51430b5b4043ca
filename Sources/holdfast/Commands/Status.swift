// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Status: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Show the master, sentinels, replicas and traffic.",
    discussion: """
      Exits with 0 if requests are being served normally. Exits with 1 if requests are waiting or \
      failing, if automatic failover may not be possible, if a cluster has unassigned hash slots, \
      or if Redis rejects a configured database.
      """)

  @Flag(help: "Print a one-line summary.") var brief = false
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let reply = try common.ask(["HOLDFAST.STATUS"])
    let status = Fields(reply)
    let screen = StatusScreen(drawing: .forOutput)
    if format.json || brief {
      format.print(reply, or: screen.line(status))
    } else {
      let text = screen.text(status)
      put(Terminal.output?.ending(text, with: screen.line(status)) ?? text)
    }
    if !StatusScreen.isHealthy(status) { throw ExitCode.failure }
  }
}
