// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import FoundationEssentials
import ServerGuard
import Wording

struct Guard: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Make it safe to start and stop a Redis node.",
    discussion: """
      Run these commands on a Redis host. They need no daemon. The drop-in that 'install' writes, \
      or a container's hooks, run 'start' and 'stop'. See guides/guard.md in the manual.
      """, subcommands: [Install.self, Check.self, Start.self, Stop.self])

  struct Files: ParsableArguments {
    @Argument(
      help: ArgumentHelp("The node's configuration file.", valueName: "redis.conf"),
      completion: .file())
    var node: String
    @Option(
      help: ArgumentHelp(
        "A file from 'holdfast init', for the addresses and logins. (default: the daemon's)",
        valueName: "path"), completion: .file())
    var config: String?

    func run(_ action: (NodeGuard) async throws -> String) async throws {
      let environment = ProcessInfo.processInfo.environment
      do {
        let nodeGuard = try NodeGuard(nodeFile: node, settingsFile: config, environment) {
          put(clean($0) + "\n")
        }
        put(clean(try await action(nodeGuard)) + "\n")
      } catch let error as NodeGuard.ConfigurationError {
        throw Failure(error.description, status: 78)
      } catch {
        throw Failure("\(error)")
      }
    }
  }

  struct Start: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Wait until a node can start without overwriting newer data.",
      discussion: """
        While a shard has no master, only the node with the newest data starts, and the others \
        wait for it. To start a node anyway, create the file \(NodeGuard.overrideName) in Redis' \
        data directory.

        Exits with 0 when Redis may start, with 78 if a former master's configuration is invalid, \
        and with 1 after any other failure.
        """)

    @OptionGroup var files: Files
    @Option(
      help: ArgumentHelp(
        "How long to wait for a node that does not answer: from 1s to 1d, or 'forever'.",
        valueName: "duration"))
    var wait = "25s"
    @OptionGroup(visibility: .private) var common: Common

    func run() async throws {
      let limit = Maintenance.seconds(wait).map { Duration.seconds($0) }
      guard limit != nil || wait == "forever" else {
        throw ValidationError("--wait must be a duration from 1s to 1d, such as 2m, or 'forever'.")
      }
      try await files.run { try await $0.beforeStart(silenceLimit: limit) }
    }
  }

  struct Stop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Hand over a node's master role before it stops.",
      discussion: """
        Does not stop Redis. Exits with 0 if the node is not a running master afterward, with 1 if \
        it may still be one, and with 78 if a configuration is invalid.
        """)

    @OptionGroup var files: Files
    @Option(help: ArgumentHelp("When to give up, from 1s to 1d.", valueName: "duration"))
    var timeout = "30s"
    @OptionGroup(visibility: .private) var common: Common

    func run() async throws {
      guard let seconds = Maintenance.seconds(timeout) else {
        throw ValidationError("--timeout must be a duration from 1s to 1d, such as 30s or 2m.")
      }
      try await files.run { try await $0.beforeStop(timeout: .seconds(seconds)) }
    }
  }
}
