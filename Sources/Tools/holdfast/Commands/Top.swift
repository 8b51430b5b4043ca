// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Glibc
import RESP
import Wording

struct Top: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Show live request rates, latencies and clients.",
    discussion: """
      Latencies cover the last 10 to 20 seconds, from sending a request to Redis until its reply. \
      Errors are totals since the daemon started. Each code of failed requests, such as \
      NOMASTER or OOM, gets a row. The class 'stateful' covers transactions, subscriptions and \
      blocking commands. Press q to quit.
      """)

  @Flag(help: "Print one screen and exit.") var once = false
  @Option(help: ArgumentHelp("The time between updates.", valueName: "seconds"))
  var interval = 1.0
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    guard (0.1...3600).contains(interval) else {
      throw ValidationError("--interval must be between 0.1 and 3600 seconds.")
    }
  }

  func run() throws {
    let connection = try common.connect()
    var former = Fields(try connection.ask(["HOLDFAST.TOP"]))
    if format.json { return put(try connection.ask(["HOLDFAST.TOP"]).json() + "\n") }
    /// Reads the terminal's size for every screen, because the window may have been resized.
    func nextScreen() throws -> String {
      let now = Fields(try connection.ask(["HOLDFAST.TOP"]))
      defer { former = now }
      return TopScreen(drawing: .forOutput)
        .text(now, after: former, rows: Terminal.output.map { $0.rows - 1 })
    }
    guard !once, Terminal.output != nil, isatty(STDIN_FILENO) == 1 else {
      repeat {
        usleep(useconds_t(interval * 1_000_000))
        put(try nextScreen() + (once ? "" : "\n"))
      } while !once
      return
    }
    let live = LiveScreen()
    defer { live.end() }
    live.show("Measuring... (press q to quit)")
    while !live.isEnded(within: interval) {
      let text = try nextScreen()
      live.show(Terminal.output?.cropped(text) ?? text)
    }
  }
}
