// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import FoundationEssentials
import Glibc
import Migration
import Setup
import Wording

extension Cluster {
  struct Migrate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      abstract: "Copy all data from the current master to a cluster.",
      usage: "holdfast cluster migrate <address> ... [<options>]",
      discussion: """
        Copies every database of the master that this host's configuration names, and never \
        changes that master. Stop holdfastd on all hosts first, except for a dry run. You can \
        repeat the command: it replaces its own earlier copy, but refuses a cluster that anything \
        else has written to. See guides/cluster-migration.md in the manual.

        Exits with 0 once the cluster's masters and replicas have the data, with 1 if a check or \
        the copy fails, and with 78 if the configuration is invalid.
        """)

    @Argument(help: ArgumentHelp("Nodes of the cluster, as host:port.", valueName: "address"))
    var addresses: [String]
    @Flag(help: "Report what would be copied and what prevents it. Safe while apps run.")
    var dryRun = false
    @Option(
      help: ArgumentHelp(
        "The configuration that names the source. (default: the daemon's)", valueName: "path"),
      completion: .file())
    var config: String?
    @Option(
      help: ArgumentHelp(
        "A file with the cluster's password. (default: the configured login)", valueName: "path"),
      completion: .file())
    var clusterPasswordFile: String?
    @Option(help: ArgumentHelp("The ACL user for the cluster.", valueName: "name"))
    var clusterUsername: String?
    @Option(
      help: ArgumentHelp(
        "Override redis.addressMap or a redis.tls.* setting for the cluster. Can be repeated.",
        valueName: "key=value"))
    var clusterSet: [String] = []
    @OptionGroup(visibility: .private) var common: Common

    func validate() throws {
      guard common.passwordFile == nil else {
        throw ValidationError("Use --cluster-password-file with migrate.")
      }
      guard clusterUsername == nil || clusterPasswordFile != nil else {
        throw ValidationError("--cluster-username requires --cluster-password-file.")
      }
    }

    func run() async throws {
      var request = MigrationRequest(addresses: addresses)
      request.configurationFile = config
      request.environment = ProcessInfo.processInfo.environment
      request.username = clusterUsername
      request.passwordFile = clusterPasswordFile
      request.overrides = clusterSet.map(Self.assignment)
      request.isDryRun = dryRun
      do {
        try await Self.migrate(request)
      } catch let error as SetupError {
        throw Failure(error.description)
      } catch let error as MigrationError {
        switch error.kind {
        case .usage: throw ValidationError(error.description)
        case .configuration: throw Failure(error.description, status: 78)
        case .failure: throw Failure(error.description)
        }
      }
    }

    private static func migrate(_ request: MigrationRequest) async throws {
      let progress = Progress("")
      defer { progress.clear() }
      func report(_ step: String) {
        progress.step = clean(step)
        progress.refresh()
      }
      let migration = try await ClusterMigration.survey(request, report: report)
      progress.clear()
      put(migration.summary)
      for warning in migration.warnings { warn("warning: \(warning)") }
      guard migration.problems.isEmpty else {
        throw Failure((migration.problems + ["Nothing was changed."]).joined(separator: "\n"))
      }
      if request.isDryRun { return put("The dry run found no problems. Nothing was changed.\n") }
      let count = try await migration.copy(report: report)
      progress.clear()
      put("The copy is complete: \(counted(count, "key")).\n")
    }

    private static func assignment(_ text: String) -> (key: String, value: String) {
      let key = text.prefix { $0 != "=" }
      return (String(key), String(text[key.endIndex...].dropFirst()))
    }
  }
}
