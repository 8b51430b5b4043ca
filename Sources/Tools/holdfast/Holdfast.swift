// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import BuildInfo
import Glibc
import Wording

/// The operator's command line tool.
struct Holdfast: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "holdfast",
    abstract: "Set up, monitor and administer holdfastd, a high-availability proxy for Redis.",
    discussion: """
      On a new host, start with 'holdfast init'. When something is wrong, run 'holdfast status', \
      then 'holdfast doctor'. Most commands require root, the daemon's user, or membership in the \
      groups holdfast-clients and holdfast-admin.

      Exit status: 0 on success, 1 if the command failed or found a problem, 2 if the daemon is \
      unreachable, 64 for a usage error.
      """,
    version: "holdfast \(versionAndCommit)",
    groupedSubcommands: [
      CommandGroup(
        name: "Setup",
        subcommands: [
          Generate.self, Install.self, Init.self, Config.self, Reload.self, Cluster.self,
          Doctor.self,
          Version.self,
        ]),
      CommandGroup(
        name: "Monitoring",
        subcommands: [
          Status.self, Top.self, Events.self, Failovers.self, Clients.self, Ping.self, Report.self,
        ]),
      CommandGroup(
        name: "Failover", subcommands: [Switchover.self, Drill.self, Maintenance.self, Guard.self]),
      CommandGroup(name: "Session", subcommands: [Sessions.self, Locks.self]),
    ])

  /// Declared here too, so that every command accepts a shell alias that names the socket.
  @OptionGroup var common: Common
}

struct Version: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Print the version of this command.",
    discussion: "'holdfast status' shows the version of the running daemon.")

  func run() { put("holdfast \(versionAndCommit)\n") }
}

@main
enum Main {
  static func main() async {
    let arguments = Array(CommandLine.arguments.dropFirst())
    if arguments.first == "--complete" {
      let candidates = Invocation(Array(arguments.dropFirst())).completions
      return put(candidates.map { "\($0.word)\t\($0.help)\n" }.joined())
    }
    let invocation = Invocation(arguments)
    do {
      var command = try invocation.parse()
      if var asynchronous = command as? any AsyncParsableCommand {
        try await asynchronous.run()
      } else {
        try command.run()
      }
    } catch let failure as Failure {
      warn(failure.description)
      exit(failure.status)
    } catch {
      guard let message = Invocation.usageMessage(for: error) else {
        Holdfast.exit(withError: error)
      }
      warn("\(message)\nRun '\(invocation.name) --help' for usage.")
      exit(ExitCode.validationFailure.rawValue)
    }
  }
}

/// An error that ends the program with a message on standard error.
struct Failure: Error, CustomStringConvertible {
  let description: String
  let status: Int32

  init(_ description: String, status: Int32 = 1) {
    self.description = description
    self.status = status
  }

  /// The daemon could not be contacted.
  static func unreachable(_ description: String) -> Failure { Failure(description, status: 2) }
}
