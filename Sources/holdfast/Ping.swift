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
    put(format.json ? RESPValue.fields([("state", .text(answer))]).json() + "\n" : "\(answer)\n")
    if answer != "READY", !live { throw ExitCode(1) }
  }
}
