// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Doctor
import Glibc
import Setup
import Wording

struct Init: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Write a configuration file for your Redis deployment.",
    usage: "holdfast init <address> ... [<options>]",
    discussion: """
      Detects Sentinel, a cluster or a single Redis, checks the connections, and writes the \
      settings for them. It changes nothing on the servers, but prints the commands that they \
      need. Passwords stay in their files.

        holdfast init 10.0.0.1:26379 10.0.0.2:26379 10.0.0.3:26379
        holdfast init redis+sentinel://10.0.0.1,10.0.0.2,10.0.0.3/mymaster
        holdfast init 10.0.0.1:6379 10.0.0.2:6379 10.0.0.3:6379
        holdfast init redis://10.0.0.1:6379

      To try Holdfast without root, add '--output holdfastd.yaml --listen /tmp/holdfast.sock'. \
      Exits with 1, and writes nothing, if a check fails. An unreachable sentinel or cluster node \
      is only a warning while another one answers.
      """)

  struct Logins: ParsableArguments {
    @Option(
      help: ArgumentHelp("A file with Redis' password.", valueName: "path"), completion: .file())
    var redisPasswordFile: String?
    @Option(help: ArgumentHelp("The ACL user for Redis.", valueName: "name"))
    var redisUsername: String?
    @Option(
      help: ArgumentHelp("A file with the sentinels' password.", valueName: "path"),
      completion: .file())
    var sentinelPasswordFile: String?
    @Option(help: ArgumentHelp("The ACL user for the sentinels.", valueName: "name"))
    var sentinelUsername: String?
  }

  struct Encryption: ParsableArguments {
    @Flag(help: "Use TLS for the sentinels and Redis. Implied by rediss:// and the options below.")
    var tls = false
    @Option(
      help: ArgumentHelp(
        "The CA certificates to trust. (default: the system's)", valueName: "path"),
      completion: .file())
    var tlsCaFile: String?
    @Option(help: ArgumentHelp("The client certificate.", valueName: "path"), completion: .file())
    var tlsCertFile: String?
    @Option(
      help: ArgumentHelp("The client certificate's key.", valueName: "path"), completion: .file())
    var tlsKeyFile: String?
    @Option(help: ArgumentHelp("The name in the servers' certificates.", valueName: "name"))
    var tlsServerName: String?
  }

  struct Features: ParsableArguments {
    @Flag(help: "Leave crashes to the servers' timeout. Implies --no-host-loss.")
    var noFastFailover = false
    @Flag(help: "Leave it to Sentinel to point replicas at a new master.")
    var noRepointReplicas = false
    @Flag(help: "Leave a lost host to the servers' timeout.") var noHostLoss = false
    @Flag(help: "Detect a lost host. Use this only if no app bypasses Holdfast.")
    var hostLoss = false
    @Flag(help: "State that the Redis hosts are guarded, or delay their restarts.")
    var safeRestarts = false
    @Flag(help: "Wait for a slow replica, and keep a slow master.") var noAvoidSlowNodes = false
    @Flag(help: "Acknowledge writes before the replicas have them.") var noDurability = false
    @Flag(help: "Reply UNCERTAIN to non-idempotent writes that a failover interrupts.")
    var noExactlyOnce = false
  }

  @Argument(
    help: ArgumentHelp(
      "The sentinels or cluster nodes as host:port, a URL, or a single Redis.", valueName: "address"
    ))
  var addresses: [String] = []
  @Option(help: ArgumentHelp("Comma-separated sentinels, instead of <address>.", valueName: "list"))
  var sentinels: [String] = []
  @Option(
    help: ArgumentHelp("Comma-separated cluster nodes, instead of <address>.", valueName: "list"))
  var cluster: [String] = []
  @Option(help: ArgumentHelp("A single Redis, instead of <address>.", valueName: "address"))
  var redis: String?
  @Option(
    help: ArgumentHelp("The master's name, if the sentinels monitor several.", valueName: "name"))
  var master: String?
  @Option(help: ArgumentHelp("The file to write.", valueName: "path"), completion: .file())
  var output = SetupRequest.defaultOutput
  @Option(
    help: ArgumentHelp(
      "The socket for apps, if you run the daemon without systemd.", valueName: "path"),
    completion: .file())
  var listen: String?
  @Flag(help: "Update an existing file, with a backup. Repeat its login and TLS options.")
  var force = false
  @OptionGroup(title: "Features") var features: Features
  @OptionGroup(title: "Authentication") var logins: Logins
  @OptionGroup(title: "TLS") var encryption: Encryption
  @OptionGroup(visibility: .private) var common: Common

  private var addressLists: [[String]] {
    [addresses, sentinels, cluster, redis.map { [$0] } ?? []]
  }

  func validate() throws {
    guard addressLists.count(where: { !$0.isEmpty }) == 1 else {
      throw ValidationError(
        "Specify the sentinels' addresses, the cluster nodes' addresses, a URL, --sentinels, "
          + "--cluster or --redis (exactly one of these).")
    }
    guard common.passwordFile == nil else {
      throw ValidationError("Use --redis-password-file or --sentinel-password-file with init.")
    }
    let dependencies = [
      ("--redis-username", logins.redisUsername, "--redis-password-file", logins.redisPasswordFile),
      (
        "--sentinel-username", logins.sentinelUsername, "--sentinel-password-file",
        logins.sentinelPasswordFile
      ),
      ("--tls-cert-file", encryption.tlsCertFile, "--tls-key-file", encryption.tlsKeyFile),
      ("--tls-key-file", encryption.tlsKeyFile, "--tls-cert-file", encryption.tlsCertFile),
    ]
    for (option, value, required, other) in dependencies where value != nil && other == nil {
      throw ValidationError("\(option) requires \(required).")
    }
    guard !features.hostLoss || !features.noHostLoss && !features.noFastFailover else {
      throw ValidationError("--host-loss conflicts with --no-host-loss and --no-fast-failover.")
    }
    guard !output.isEmpty, listen?.isEmpty != true else {
      throw ValidationError("--output and --listen must not be empty.")
    }
  }

  var request: SetupRequest {
    var request = SetupRequest(addresses: addressLists.flatMap { $0 })
    request.isCluster = !cluster.isEmpty
    request.role = redis != nil || request.isCluster ? .redis : sentinels.isEmpty ? nil : .sentinel
    request.master = master
    request.sentinel = .init(
      username: logins.sentinelUsername, passwordFile: logins.sentinelPasswordFile)
    request.redis = .init(username: logins.redisUsername, passwordFile: logins.redisPasswordFile)
    request.tls = .init(
      isEnabled: encryption.tls, caFile: encryption.tlsCaFile,
      certificateFile: encryption.tlsCertFile, keyFile: encryption.tlsKeyFile,
      serverName: encryption.tlsServerName)
    request.output = output
    request.listen = listen
    request.replacesConfiguration = force
    request.hasSafeRestarts = features.safeRestarts
    if features.hostLoss { request.chosen.insert(.hostLoss) }
    if features.noFastFailover { request.declined.insert(.fastFailover) }
    if features.noRepointReplicas { request.declined.insert(.repointing) }
    if features.noHostLoss { request.declined.insert(.hostLoss) }
    if features.noDurability { request.declined.insert(.durability) }
    if features.noAvoidSlowNodes { request.declined.insert(.slowNodes) }
    if features.noExactlyOnce { request.declined.insert(.exactlyOnce) }
    return request
  }

  func run() async throws {
    // This is no error, because shell aliases pass --socket to every command.
    if common.socket != nil, listen == nil {
      warn("warning: init ignores --socket. To choose the daemon's socket, use --listen.")
    }
    let result: SetupResult
    do throws(SetupError) {
      let isInteractive = isatty(STDIN_FILENO) == 1 && Terminal.output != nil
      result = try await request.run(ask: { isInteractive && askYesOrNo($0) }) {
        show(clean($0) + "\n")
      }
    } catch {
      throw Failure(error.description)
    }
    show(clean("Wrote \(result.path).") + "\n")
    if let backup = result.backup { show(clean("The previous file is now \(backup).") + "\n") }
    put(Self.summary(result.recommendation))
    for warning in result.warnings { warn("warning: \(clean(warning))") }
    let steps = Self.nextSteps(
      file: result.path, listen: result.listen,
      serverCommands: result.recommendation.serverCommands,
      isGuardMissing: result.recommendation.isGuardMissing)
    put("\nNext steps:\n" + steps)
  }

  /// What each feature does and costs, or why it is off.
  private static func summary(_ recommendation: Recommendation) -> String {
    var drawing = Drawing.forOutput
    drawing.columns = min(drawing.columns ?? 100, 100)
    var text = recommendation.choices.map { choice in
      drawing.line("\(choice.isOn ? "on " : "off")  \(choice.text)", indent: 5)
    }.joined()
    if let pause = recommendation.pause { text += "\n" + drawing.line(pause, indent: 0) }
    return text.isEmpty ? "" : "\n" + text
  }

  static func nextSteps(
    file: String, listen: String?, serverCommands: [String] = [], isGuardMissing: Bool = false
  ) -> String {
    let instance = instanceName(of: file)
    let socket = listen ?? instance.map { "/run/holdfast/\($0).sock" } ?? Common.defaultSocket
    var start: [String] = []
    var check = ["holdfast status", "holdfast doctor"]
    if listen != nil {
      start = ["holdfastd --config \(shellQuoted(file)) &"]
      check.insert("export HOLDFAST_SOCKET=\(shellQuoted(socket))", at: 0)
    } else {
      if instance == nil, file != SetupRequest.defaultOutput {
        start = ["sudo cp -i \(shellQuoted(file)) \(SetupRequest.defaultOutput)"]
      }
      let unit = "holdfastd" + (instance.map { "@\($0)" } ?? "")
      start += ["sudo systemctl enable --now \(unit).socket", "sudo systemctl restart \(unit)"]
      check = check.map { "sudo \($0)" + (instance == nil ? "" : " --socket \(socket)") }
    }
    let access = listen == nil ? ["sudo usermod -aG holdfast-clients APP_USER"] : []
    var steps = [
      (
        "Prepare the servers. If they need a login, add an administrator's --user and --askpass:",
        serverCommands.map(clean)
      ),
      ("Start the daemon:", start), ("Check the deployment:", check),
      ("Point your app at this socket (see guides/connect.md in the manual):", [clean(socket)]),
      ("Give the app's user access to the socket, then restart the app:", access),
      (
        "Install the guard on each Redis host, so that restarts are safe without a daemon too:",
        isGuardMissing ? ["See guides/guard.md in the manual."] : []
      ),
    ]
    if listen == nil, GuardDropIn.isSettingsFile(file) {
      let command = "sudo holdfast guard install --config \(shellQuoted(file))"
      steps = [steps[0], ("Install the guard:", [command])]
    }
    return steps.filter { !$0.1.isEmpty }.enumerated().map { index, step in
      "  \(index + 1). \(step.0)\n" + step.1.map { "       \($0)\n" }.joined()
    }.joined()
  }

  /// `shop` for `/etc/holdfast/shop.yaml`, which the unit `holdfastd@shop` reads.
  private static func instanceName(of file: String) -> String? {
    let (prefix, suffix) = ("/etc/holdfast/", ".yaml")
    guard file != SetupRequest.defaultOutput, file.hasPrefix(prefix), file.hasSuffix(suffix) else {
      return nil
    }
    let name = String(file.dropFirst(prefix.count).dropLast(suffix.count))
    return shellQuoted(name) == name && !name.contains("/") ? name : nil
  }
}
