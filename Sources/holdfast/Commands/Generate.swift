// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Setup
import Wording

struct Generate: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Write the files for a new deployment on three Debian hosts.",
    discussion: """
      Creates a directory with each host's Redis and Sentinel (or cluster) configuration, fresh \
      passwords, the guard's systemd drop-in and the app hosts' configuration. It contacts no host \
      and overwrites nothing. For servers that already run, use 'holdfast init'.

        holdfast generate 10.0.0.1 10.0.0.2 10.0.0.3
      """)

  @Argument(help: ArgumentHelp("The three hosts' IP addresses.", valueName: "address"))
  var hosts: [String]
  @Flag(help: "Use a cluster of three shards instead of Sentinel, with three nodes on each host.")
  var cluster = false
  @Option(help: ArgumentHelp("The memory limit of each Redis node.", valueName: "size"))
  var maxmemory = Blueprint.defaultMaxMemory
  @Option(help: ArgumentHelp("The directory to create.", valueName: "path"), completion: .directory)
  var output = "deployment"

  func run() throws {
    let blueprint: Blueprint
    do throws(SetupError) {
      blueprint = try Blueprint(hosts: hosts, isCluster: cluster, maxMemory: maxmemory)
    } catch {
      throw ValidationError(error.description)
    }
    do throws(SetupError) { try blueprint.write(to: output) } catch {
      throw Failure(error.description)
    }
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
