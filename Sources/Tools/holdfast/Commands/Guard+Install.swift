// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import FoundationEssentials
import ServerGuard
import Setup
import Wording

extension Guard {
  private static func onHost(_ action: (GuardedHost) throws -> Bool) throws {
    let haveAllPassed: Bool
    do {
      haveAllPassed = try action(
        GuardedHost(
          programs: Programs { try Subprocess.run($0) }, log: { put(clean($0) + "\n") }))
    } catch {
      throw Failure("\(error)")
    }
    guard haveAllPassed else { throw Failure("Fix the problems above, and repeat this command.") }
  }

  struct Install: ParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Add the guard to the systemd units of this host's nodes.",
      discussion: """
        Tests the guard as 'guard check' does, and writes a drop-in for each unit that passes. It \
        needs root, restarts nothing, and can be repeated. Exits with 1 unless all units pass.
        """)

    @Argument(
      help: ArgumentHelp(
        "A node's unit. (default: all that are running or enabled)", valueName: "unit"))
    var units: [String] = []
    @Option(
      help: ArgumentHelp(
        "A file from 'holdfast init'. (default: holdfast.yaml next to redis.conf)",
        valueName: "path"), completion: .file())
    var config: String?
    @OptionGroup(visibility: .private) var common: Common

    func run() throws { try Guard.onHost { try $0.install(units, settingsFile: config) } }
  }

  struct Check: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Test the guard without restarting a node.",
      discussion: """
        Checks the unit, and tries the guard's files, logins and permissions as Redis' user in the \
        unit's sandbox. That needs root. Without systemd, run it as Redis' user with the node's \
        configuration file and --config. Exits with 1 if it finds a problem.
        """)

    @Argument(
      help: ArgumentHelp(
        "A node's unit, or one redis.conf. (default: all units that are running or enabled)",
        valueName: "unit"))
    var units: [String] = []
    @Option(
      help: ArgumentHelp(
        "With redis.conf, a file from 'holdfast init'. (default: the daemon's)", valueName: "path"),
      completion: .file())
    var config: String?
    @Flag(help: "Do not contact any server.") var offline = false
    @Option(help: .private) var serverDirective: [String] = []
    @Option(help: .private) var serverVariable: [String] = []
    @Flag(help: .private) var mustNotify = false
    @OptionGroup(visibility: .private) var common: Common

    private var nodeFile: String? { units.first { $0.contains("/") || $0.hasSuffix(".conf") } }

    func validate() throws {
      guard nodeFile == nil ? config == nil : units.count == 1 else {
        throw ValidationError("Name either units, or one redis.conf with its --config.")
      }
    }

    func run() async throws {
      guard let nodeFile else {
        return try Guard.onHost { try $0.check(units, isOffline: offline) }
      }
      let environment = ProcessInfo.processInfo.environment
      let command = ServerCommand(
        directives: serverDirective,
        expansions: serverVariable.compactMap { environment[$0] },
        mustNotify: mustNotify)
      let problems: [String]
      do {
        let node = try NodeGuard(nodeFile: nodeFile, settingsFile: config, environment) { _ in }
        problems = await node.check(command, isOffline: offline)
        for note in node.notes { put(clean(note) + "\n") }
      } catch {
        problems = ["\(error)"]
      }
      guard !problems.isEmpty else { return put(NodeGuard.successMessage + "\n") }
      for problem in problems { put(cleanLines(problem) + "\n") }
      throw ExitCode.failure
    }
  }
}
