// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import Failover
import Glibc
import RESP
import Wording

struct Switchover: ParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Promote a replica to master, for all hosts.",
    discussion: """
      Checks that a majority of the sentinels is reachable and that no promotable replica is \
      lagging or has a wrong clock, asks for confirmation, and starts a Sentinel failover. Soon \
      after another failover, it first waits up to 35 s for the sentinels to catch up. Requests on \
      every host wait briefly. To measure the impact, use 'holdfast drill' instead.

      On a cluster, name the shard with --master or --slot. Its most up-to-date replica receives a \
      plain CLUSTER FAILOVER, which loses no writes, even with --force. After a host has \
      restarted, use --spread instead, so that no host keeps most of the masters.

      Exits with 1 if the master did not change, writes may be lost, or they do not resume. With \
      --spread, it also does so if a replica is unreachable.
      """, aliases: ["failover"])

  @Flag(help: "Switch even if a replica is lagging, which can lose writes.") var force = false
  @Flag(help: "Do not wait up to 10 s for the shortest pause.") var now = false
  @Flag(help: "Do not ask for confirmation.") var yes = false
  @Option(
    help: ArgumentHelp("On a cluster, switch the shard that has this master.", valueName: "address")
  )
  var master: String?
  @Option(help: "On a cluster, switch the shard that owns this hash slot.") var slot: Int?
  @Flag(help: "On a cluster, spread the masters evenly over the hosts.") var spread = false
  @OptionGroup var format: JSONFlag
  @OptionGroup var common: Common

  func validate() throws {
    try format.rejectPrompt(isNeeded: !yes)
    guard master == nil || slot == nil else {
      throw ValidationError("Specify either --master or --slot.")
    }
    if spread, master != nil || slot != nil {
      throw ValidationError("--spread chooses the shards itself. Omit --master and --slot.")
    }
    if let master, NodeAddress.parse(master) == nil {
      throw ValidationError("--master must be an address such as 10.0.0.1:6379.")
    }
    if let slot, slot < 0 || slot >= SlotMap.slotCount {
      throw ValidationError("--slot must be between 0 and \(SlotMap.slotCount - 1).")
    }
  }

  func run() throws {
    let connection = try common.connect(timeoutSeconds: 60)
    let status = try PlannedFailover(connection).statusAfterSilence()
    if spread { return try spreadMasters(status, connection) }
    let last: RESPValue
    if status.text("mode") == "cluster" {
      last = try switchShard(status, connection)
    } else {
      last = try switchWithSentinel(status, connection)
    }
    format.print(failover: last)
    if !PlannedFailover.isDone(last) { throw ExitCode.failure }
  }

  private func switchWithSentinel(
    _ status: Fields, _ connection: DaemonConnection
  ) throws -> RESPValue {
    guard master == nil, slot == nil else {
      throw Failure("This daemon does not use a cluster. Omit --master and --slot.")
    }
    var failover = PlannedFailover(connection)
    let old = try failover.settledMaster(status)
    // Fail early if the socket's password is missing.
    _ = try connection.ask(["HOLDFAST.DURABILITY"])
    let needsTestWrite = try !failover.delegateLagCheck(allowsLag: force) && !force
    if needsTestWrite, let lag = try PlannedFailover.replicaLag(common, format) {
      throw Failure("\(lag) \(PlannedFailover.forceAdvice)")
    }
    if !yes { try PlannedFailover.confirm(old) }
    let ended: RESPValue = try format.withProgress("Starting the switchover") { progress in
      try failover.start(from: old, progress, isTimed: !now && !force) {
        guard needsTestWrite else { return nil }
        return try PlannedFailover.replicaLag(
          on: try common.connect(timeoutSeconds: 60, progress: progress))
      } wait: {
        usleep(20_000)
      }
    }
    let rejection: String? = try format.withProgress("Checking that the master accepts writes") {
      progress in try failover.waitForWrites(progress)
    }
    // Waits are added to the report when they end, which can be after the failover has.
    let report = try failover.updated(ended)
    guard let rejection else { return report }
    format.print(failover: report)
    warn(
      "Writes still fail (\(clean(rejection))), so the pause is longer than this report shows. "
        + "Check the replicas with 'holdfast status'.")
    throw ExitCode.failure
  }
}

extension JSONFlag {
  /// Throws if a confirmation prompt would corrupt the JSON output.
  func rejectPrompt(isNeeded: Bool) throws {
    if json, isNeeded { throw ValidationError("--json cannot ask for confirmation. Add --yes.") }
  }

  func print(failover: RESPValue) {
    print(failover, or: Timeline(drawing: .forOutput).text(Fields(failover)))
  }
}
