// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import RESP
import RedisLab

@main
struct HoldfastLab: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "holdfast-lab",
    abstract: "Run local Redis and Sentinel processes to try Holdfast.",
    subcommands: [DemoCommand.self, TopologyCommand.self, FailoverCommand.self])
}

struct DemoCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "demo",
    abstract: "Kill the master while session traffic runs through holdfastd.",
    discussion: """
      Starts a master, two replicas, three sentinels and holdfastd on free ports in a temporary \
      directory, kills the master under load, and reports the effect on the traffic. Exits with 1 \
      if a request failed, or an acknowledged write or a lock is missing.
      """)

  @Flag(help: "Exit after the failover instead of staying up for experiments.")
  var once = false

  @Flag(help: "Use a cluster of three masters with two replicas each.")
  var cluster = false

  @Option(help: "The holdfastd executable. (default: the one next to holdfast-lab)")
  var daemon: String?

  func run() async throws {
    let terminal = Terminal()
    let passed: Bool
    do {
      passed = try await Interrupt.race {
        try await Demo(terminal, daemonPath: daemon).run(once: once, isCluster: cluster)
      }
    } catch is CancellationError {
      terminal.say("Interrupted. All processes were stopped.")
      throw ExitCode(130)
    } catch {
      terminal.say("The demo failed: \(error)", .bad)
      throw ExitCode.failure
    }
    if !passed { throw ExitCode.failure }
  }
}

struct TopologyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "topology",
    abstract: "Run a master, two replicas and three sentinels until Ctrl-C.",
    discussion: "Prints the temporary directory, then each process's name, port and pid.")

  func run() async throws {
    let terminal = Terminal()
    do {
      try await Interrupt.race {
        try await Topology.with { lab in
          terminal.line("folder \(lab.folder)")
          for node in lab.nodes + lab.sentinels {
            terminal.line("\(node.name) \(node.port) \(node.pid ?? 0)")
          }
          terminal.line("ready")
          await Interrupt.wait()
        }
      }
    } catch is CancellationError {
      throw ExitCode(130)
    }
  }
}

struct FailoverCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "failover", abstract: "Ask one of the lab's sentinels to start a failover.")

  @Option(help: "The sentinel's port.")
  var sentinel: Int

  @Option(help: "The master's name.")
  var master = "mymaster"

  func run() async throws {
    let client = try await LabClient.connect(.tcp("127.0.0.1", sentinel))
    let reply = try await client.command("SENTINEL", "FAILOVER", master)
    guard reply == .simple("OK") else {
      throw ValidationError("The sentinel refused to start a failover: \(reply)")
    }
    print("Failover started.")
  }
}
