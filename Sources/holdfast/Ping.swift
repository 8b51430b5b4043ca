// SPDX-License-Identifier: Apache-2.0
import RESP
import Wording

struct Ping: Command {
  static let manual = Manual(
    abstract: "For health checks: live and ready.",
    discussion: """
      Prints READY where a verified master is used, WAITING where requests wait for one. Exit status \
      0 for READY (with --live also for WAITING), otherwise 1; 2 where the daemon does not answer.
      """)

  let common = Common()
  let format = JSONFlag()

  @Flag(help: "Succeed if the daemon answers, also without a master.")
  var live = false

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
    if answer != "READY", !live { throw ExitCode(1) }
  }

  /// Why the daemon is not ready; nil if this user may not read its status.
  private func askReason() -> String? {
    guard
      let connection = try? DaemonConnection(
        path: common.path, password: try common.password(), timeoutSeconds: 1),
      let status = try? connection.command(["HOLDFAST.STATUS"]),
      let reason = status.dictionary?["reason"]?.text, !reason.isEmpty
    else { return nil }
    return reason
  }
}
