// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Setup
import Wording

struct Generate: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Write or update the files for a deployment on three Debian hosts.",
    discussion: """
      Creates a directory with each host's Redis and Sentinel (or cluster) configuration, fresh \
      passwords, the guard's systemd drop-in and the app hosts' configuration. It contacts no \
      host. For servers that were set up in another way, use 'holdfast init'.

        holdfast generate 10.0.0.1 10.0.0.2 10.0.0.3 --tls

      Only --update, --replace, --rotate-passwords and --renew-certificates change an existing \
      directory. They take no addresses, and keep your edited settings. See guides/changes.md in the manual.
      """)

  @Argument(help: ArgumentHelp("The three hosts' IP addresses.", valueName: "address"))
  var hosts: [String] = []
  @Flag(help: "Use a cluster of three shards instead of Sentinel, with three nodes on each host.")
  var cluster = false
  @Option(
    help: ArgumentHelp(
      "The memory limit of each Redis node. (default: \(Blueprint.defaultMaxMemory))",
      valueName: "size"))
  var maxmemory: String?
  @Option(
    help: ArgumentHelp("The directory to create or update.", valueName: "path"),
    completion: .directory)
  var output = "deployment"
  @Flag(help: "Encrypt all connections, with certificates from a private CA.") var tls = false
  @Option(
    help: ArgumentHelp(
      "Use TLS with your own ca.pem, IP.pem and IP.key from this directory.", valueName: "path"),
    completion: .directory)
  var certificates: String?
  @Flag(help: "Update an existing directory, and keep its secrets.") var update = false
  @Option(
    help: ArgumentHelp("Replace a lost host. The addresses may be equal.", valueName: "old=new"))
  var replace: [String] = []
  @Flag(help: "Replace every password.") var rotatePasswords = false
  @Flag(help: "Issue new certificates from the private CA.") var renewCertificates = false
  @Option(
    help: ArgumentHelp(
      "Rebuild a lost directory from copies of the hosts' records in this directory.",
      valueName: "path"),
    completion: .directory)
  var recover: String?

  private var isUpdate: Bool {
    update || !replace.isEmpty || rotatePasswords || renewCertificates || recover != nil
  }

  func validate() throws {
    if isUpdate, !hosts.isEmpty || cluster {
      throw ValidationError(
        "An update takes no addresses or --cluster. To change an address, use --replace.")
    }
    if replace.count > 1 { throw ValidationError("Run generate once for each --replace.") }
    if renewCertificates, certificates != nil, recover == nil {
      throw ValidationError("To renew your own certificates, use --update --certificates.")
    }
  }

  func run() throws {
    var changes = GeneratedDirectory.Changes()
    (changes.enablesTLS, changes.certificates) = (tls, certificates)
    (changes.rotatesPasswords, changes.renewsCertificates) = (rotatePasswords, renewCertificates)
    var blueprint: Blueprint?
    do throws(SetupError) {
      if let text = replace.first { try changes.setReplacement(text) }
      if !isUpdate {
        blueprint = try Blueprint(
          hosts: hosts, isCluster: cluster, maxMemory: maxmemory ?? Blueprint.defaultMaxMemory)
      } else if let maxmemory {
        changes.maxMemory = try Blueprint.checked(maxMemory: maxmemory)
      }
    } catch {
      throw ValidationError(error.description)
    }
    let programs = Programs { try Subprocess.run($0) }
    do {
      if let blueprint {
        try GeneratedDirectory.create(output, from: blueprint, changes, programs: programs)
        printFirstSteps(blueprint)
      } else if let recover {
        let result = try GeneratedDirectory.recover(
          output, from: recover, changes, programs: programs)
        printUpdateSteps(result.hosts, beginningWith: changes.replacement?.new)
        for warning in result.warnings { warn("Warning: \(warning)") }
      } else {
        let hosts = try GeneratedDirectory.update(output, changes, programs: programs)
        printUpdateSteps(hosts, beginningWith: changes.replacement?.new)
      }
    } catch {
      throw Failure("\(error)")
    }
  }

  private func printUpdateSteps(_ all: [String], beginningWith new: String?) {
    let hosts = all.filter { $0 == new } + all.filter { $0 != new }
    put(
      """
      \(recover == nil ? "Updated" : "Rebuilt") \(clean(absolutePath(output))).

      Copy each subdirectory to its host, and run in this order (see guides/changes.md in the manual):
      \((hosts + [Blueprint.appDirectory]).map { "  sudo \($0)/install" }.joined(separator: "\n"))

      """)
    if rotatePasswords { put("Run these commands three times. Do not run generate again.\n") }
    if recover == nil, tls || certificates != nil {
      put(
        "Turning TLS on needs an outage, and changing the CA needs three rounds. See that page.\n")
    }
  }

  private func printFirstSteps(_ blueprint: Blueprint) {
    let packages = cluster ? "redis-server" : "redis-server, redis-sentinel"
    put(
      """
      Wrote \(clean(absolutePath(output))). It contains passwords, so keep it private.

      Next steps (see guides/walkthrough.md in the manual):
        1. On each server, install \(packages) and holdfast. Copy its subdirectory there, and run:
      \(blueprint.hosts.map { "       sudo \($0)/install" }.joined(separator: "\n"))
        2. On each app host, install holdfast. Copy \(Blueprint.appDirectory)/ there, and run:
             sudo \(Blueprint.appDirectory)/install
             sudo holdfast doctor

      """)
  }
}
