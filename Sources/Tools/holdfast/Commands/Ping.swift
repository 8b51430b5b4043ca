// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import Wording

struct Ping: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Check that the daemon is ready, for health checks.",
    discussion: """
      Prints READY and exits with 0 if the daemon is connected to a verified master. Otherwise \
      prints WAITING and exits with 1. Exits with 2 if the daemon is unreachable.
      """)

  @Flag(help: "Exit with 0 whenever the daemon replies, even without a master.") var live = false
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func run() throws {
    let answer = try common.ask(["HOLDFAST.PING"], timeoutSeconds: 5).text ?? ""
    let reason = answer == "READY" || live ? nil : askReason()
    if format.json {
      let extra = reason.map { [("reason", RESPValue.text($0))] } ?? []
      put(RESPValue.fields([("state", .text(answer))] + extra).json() + "\n")
    } else {
      put("\(answer)\n")
      if let reason { warn(clean(reason)) }
    }
    if answer != "READY", !live { throw ExitCode.failure }
  }

  /// Why the daemon is not ready; nil if this user may not read its status.
  private func askReason() -> String? {
    guard
      let connection = try? common.connect(timeoutSeconds: 1),
      let status = try? connection.command(["HOLDFAST.STATUS"]),
      let reason = status.dictionary?["reason"]?.text, !reason.isEmpty
    else { return nil }
    return reason
  }
}
