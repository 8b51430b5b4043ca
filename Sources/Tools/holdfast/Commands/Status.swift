// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import Platform
import RESP
import Wording

struct Status: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Show the master, sentinels, replicas and traffic.",
    discussion: """
      Exits with 0 if requests are being served normally. Exits with 1 if requests are waiting or \
      failing, if automatic failover may not be possible, if a cluster has unassigned hash slots, \
      or if Redis rejects a configured database.

      Whether a host can be lost affects the exit status only with --wait-redundant.
      """)

  @Flag(help: "Print a one-line summary.") var brief = false
  @Option(
    help: ArgumentHelp(
      "Wait up to this long until service would survive the loss of any one host, or exit with 1.",
      valueName: "seconds"))
  var waitRedundant: Int?
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    guard (0...86_400).contains(waitRedundant ?? 0) else {
      throw ValidationError("--wait-redundant must be from 0 to 86400 seconds.")
    }
  }

  func run() throws {
    guard let seconds = waitRedundant else { return try report(common.ask(["HOLDFAST.STATUS"])) }
    let (reply, verdict) = try format.withProgress("Waiting until a host can be lost") {
      try wait(seconds: seconds, $0)
    }
    guard verdict != .unsupported else {
      throw Failure("--wait-redundant needs Sentinel or a cluster.")
    }
    if verdict == .timedOut {
      let advice = StatusScreen.fixForRisk(Fields(reply)).map { " \($0)" } ?? ""
      warn("Timed out after \(seconds) s, so keep the other hosts running.\(advice)")
    }
    try report(reply)
    if verdict != .redundant { throw ExitCode.failure }
  }

  private func wait(
    seconds: Int, _ progress: Progress?
  ) throws -> (RESPValue, RedundancyWait.Verdict) {
    // The password file may be a pipe, which can be read only once.
    let (password, start) = (try common.password(), HostClock.uptimeMilliseconds)
    var wait = RedundancyWait(seconds: seconds)
    while true {
      let reply = Result {
        try DaemonConnection(
          path: common.path, password: password, timeoutSeconds: 10, progress: nil
        )
        .ask(["HOLDFAST.STATUS"])
      }
      let status = (try? reply.get()).map { Fields($0) }
      let verdict = wait.observe(status, at: HostClock.uptimeMilliseconds - start)
      guard verdict == .waiting else { return (try reply.get(), verdict) }
      switch reply {
      case .success(let value):
        progress?.step = "Waiting: \(RedundancyWait.reason(Fields(value)))"
      case .failure(let error): progress?.step = "Waiting: \(clean("\(error)"))"
      }
      progress?.refresh()
      usleep(250_000)
    }
  }

  private func report(_ reply: RESPValue) throws {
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
