// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import BuildInfo
import FoundationEssentials
import Glibc
import Operations
import Settings
import Systemd
import Wording

/// The daemon's command line. Options override the environment and the file.
@main
struct Holdfastd: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "holdfastd",
    abstract: "A Sentinel-aware high-availability proxy for Redis.",
    discussion: """
      Apps connect to a local Unix socket with any Redis client. holdfastd forwards their \
      commands to the current master, and holds them during a failover.

      Options override environment variables, which override the configuration file. Every \
      setting has a variable, such as HOLDFAST_SENTINEL_MASTER for sentinel.master. Secrets are \
      read only from files. See holdfastd.yaml(5) for all settings.
      """,
    version: "holdfastd \(versionAndCommit)")

  @Option(
    help: ArgumentHelp(
      "Configuration file (default: \(Settings.defaultFile), if it exists).", valueName: "file"))
  var config: String?

  @Option(help: ArgumentHelp("Unix socket to listen on (listen.path).", valueName: "path"))
  var listen: String?

  @Option(
    help: ArgumentHelp(
      "Comma-separated sentinel addresses (sentinel.addresses).", valueName: "host:port,..."))
  var sentinels: [String] = []

  @Option(
    help: ArgumentHelp("Name of the master in Sentinel (sentinel.master).", valueName: "name"))
  var master: String?

  @Option(
    help: ArgumentHelp(
      "Comma-separated cluster nodes to use instead of Sentinel (cluster.addresses).",
      valueName: "host:port,..."))
  var cluster: [String] = []

  @Option(
    help: ArgumentHelp(
      "Fixed Redis address to use instead of Sentinel (redis.address).", valueName: "host:port"))
  var redis: String?

  @Option(
    name: .customLong("set"),
    help: ArgumentHelp("Override any setting. Can be repeated.", valueName: "key=value"))
  var assignments: [String] = []

  @Flag(help: "Validate the configuration, print the effective settings, and exit.")
  var checkConfig = false

  @Flag(
    help:
      "Check that this version would accept the settings and the servers, list the defaults that have changed, and exit."
  )
  var checkUpgrade = false

  func run() async throws {
    let flags = try flags()
    let environment = ProcessInfo.processInfo.environment
    let live: LiveSettings
    do {
      live = try LiveSettings(file: config, environment: environment, flags: flags)
    } catch {
      let isUnconfigured = (error as? SettingsError)?.isUnconfigured == true
      if isUnconfigured, UnconfiguredHost.rejectWaitingClients() {
        try Self.refuse("\(error)", status: UnconfiguredHost.exitStatus)
      }
      try Self.refuse("\(error)")
    }
    do {
      if checkConfig {
        // Wiring validates everything that can be checked without starting: the users and groups in
        // access rules, certificates and passwords.
        _ = try Wiring(settings: live.current)
        print(try Settings.explain(file: config, environment: environment, flags: flags))
        let warnings = live.current.warnings
        for warning in warnings { print(cleanLines("warning: \(warning)")) }
        print("these settings are ok" + (warnings.isEmpty ? "" : ", but see the warnings"))
        return
      }
      if checkUpgrade { return try await Self.checkUpgrade(live.current) }
      try await Daemon(live: live).run()
    } catch let exit as ExitCode {
      throw exit
    } catch {
      try Self.refuse(live.placed(error))
    }
  }

  private static func checkUpgrade(_ settings: Settings) async throws {
    let wiring = try Wiring(settings: settings)
    let changes = settings.changedDefaults
    if !changes.isEmpty { print("Unset settings with a new default (see upgrading.md):") }
    for (key, old, new) in changes { print("  \(key): \(new) (was \(old))") }
    guard let problems = await wiring.serverProblems(settings) else {
      // EX_UNAVAILABLE.
      try refuse("the settings are ok, but no master answered for the other checks", status: 69)
    }
    if !problems.isEmpty { try refuse(problems.joined(separator: "\n")) }
    print("this version accepts the settings and the servers")
  }

  private func flags() throws -> [(key: String, value: String)] {
    var flags: [(key: String, value: String)] = sentinels.map { ("sentinel.addresses", $0) }
    flags += cluster.map { ("cluster.addresses", $0) }
    for (key, value) in [
      ("listen.path", listen), ("sentinel.master", master),
      ("redis.address", redis),
    ] {
      if let value { flags.append((key, value)) }
    }
    for assignment in assignments {
      guard let equals = assignment.firstIndex(of: "=") else {
        throw ValidationError("--set expects key=value, such as pool.workers=2")
      }
      flags.append(
        (String(assignment[..<equals]), String(assignment[assignment.index(after: equals)...])))
    }
    return flags
  }

  /// Writes the reason to standard error and exits, by default with EX_CONFIG.
  private static func refuse(_ reason: String, status: Int32 = 78) throws -> Never {
    let text = cleanLines(reason).split(separator: "\n").map { "holdfastd: \($0)\n" }.joined()
    // The reason comes last, also through a pipe.
    fflush(nil)
    _ = Array(text.utf8).withUnsafeBytes { write(STDERR_FILENO, $0.baseAddress, $0.count) }
    throw ExitCode(status)
  }
}
