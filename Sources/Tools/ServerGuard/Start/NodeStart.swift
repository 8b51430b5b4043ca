// SPDX-License-Identifier: Apache-2.0
import Failover
import Glibc
import Platform
import Wording

/// One run of `guard start`: it collects the facts for each ``StartVerdict``, and carries it out.
final class NodeStart {
  /// How long a node without its cluster state waits for any other node to answer.
  private static let clusterTime = Duration.seconds(60)
  private static let readingTime = Duration.seconds(15)
  private static let readBytesPerSecondMin = 2_000_000

  private let nodeGuard: NodeGuard
  private let node: NodeFile
  private let began = ContinuousClock.now
  private let server = BeaconServer()
  private var timer: SilenceTimer
  /// The history is read only if it is needed, and again if an operator replaces the files.
  private var lastRead:
    (of: DiskState, fingerprint: Int64, contents: DataFiles.Contents, result: DiskState)?
  private let failedStarts: StartRecord?
  private var isListening = false
  private var isYielding = false
  /// The stopped master that this replica is waiting for. If the operator overrides the wait, the
  /// replica becomes that master's successor.
  private var awaitedMaster: NodeAddress?
  private var newestPeer: MasterlessShard.NewestPeer?
  private var hasWaited = false
  private var warnings: Set<String> = []

  init(_ nodeGuard: NodeGuard, silenceLimit: Duration?) {
    (self.nodeGuard, node) = (nodeGuard, nodeGuard.node)
    timer = SilenceTimer(limit: silenceLimit)
    failedStarts = DataFiles(of: nodeGuard.node).failedStarts
  }

  private var overridePath: String { node.inDataDirectory(NodeGuard.overrideName) }

  /// Helps the operator to choose the node with the newest data.
  var advice: String {
    let files = DataFiles(of: node)
    if let damage = lastRead?.contents.damage { return "\(damage.text). \(files.repair)" }
    let disk = files.state
    let last = ClockTime(milliseconds: lastRead?.result.history?.last ?? disk.modified, isUTC: true)
    let date = "\(last.day) \(last.time.prefix { $0 != "." }) \(last.zone)"
    return (disk.hasData ? "This node's last write is from \(date). " : "This node has no data. ")
      + "To start anyway, which can lose writes, create \(overridePath)."
  }

  func attempt() async throws -> Attempt {
    defer { hasWaited = true }
    // The operator may have corrected a file since the last attempt.
    let files = DataFiles(of: (try? NodeFile(path: node.path)) ?? node)
    if unlink(overridePath) == 0 {
      let message = "Skipping the checks once, because \(overridePath) existed."
      if let awaitedMaster { try follow(awaitedMaster, files.node) }
      if awaitedMaster != nil { keep(files, unlessIn: nil) }
      return finish(message, files, isSuccessor: awaitedMaster != nil)
    }
    let unlinkError = errno
    if access(overridePath, F_OK) == 0, unlinkError != ENOENT {
      return .waiting("cannot remove \(overridePath): \(String(cString: strerror(unlinkError)))")
    }
    do {
      return try await attempt(nodeGuard.topology(of: files.node), files)
    } catch let error as NodeGuard.ConfigurationError {
      if hasWaited { return .waiting("the configuration is invalid (\(error))") }
      guard !files.node.startsAsMaster else { throw error }
      return startUnchecked("\(error)", files, master: nil)
    }
  }

  private func attempt(_ topology: any GuardedTopology, _ files: DataFiles) async throws -> Attempt
  {
    var disk = files.state
    if let problem = files.node.lostClusterState(despite: disk) { warn(problem) }
    let situation = try await topology.situation(disk, markAt: lastRead?.contents.location)
    let elapsed = began.duration(to: .now)
    timer.observe(situation, at: elapsed)
    awaitedMaster = nil
    switch situation {
    case .decided(.wait(.clusterStateLost(isLimited: true)), _) where elapsed > Self.clusterTime:
      return try await perform(.startUnchanged, topology, files, master: nil)
    case .decided(let verdict, let master):
      // The operator needs the diagnosis even if no other node depends on this one.
      if failures(of: files) != nil, lastRead == nil { _ = read(files, disk) }
      return try await perform(verdict, topology, files, master: master)
    case .masterless(var shard):
      if let newestPeer { shard.expect(successor: newestPeer.address) }
      if shard.own != shard.master { awaitedMaster = shard.master }
      guard let lastRead, lastRead.of == disk, lastRead.fingerprint == files.fingerprint else {
        await announce(disk, .reading, in: shard, files)
        disk = read(files, disk)
        (newestPeer, isYielding) = (nil, disk.defect == .cannotRead)
        await announce(disk, isYielding ? .yielding : .ready, in: shard, files)
        return .again
      }
      disk = lastRead.result
      isYielding = shard.mustYield(disk, timer, hasYielded: isYielding)
      await announce(disk, isYielding ? .yielding : .ready, in: shard, files)
      let verdict =
        isYielding
        ? shard.verdictWhileYielding(disk, timer)
        : shard.verdict(disk, timer, now: HostClock.wallMilliseconds)
      newestPeer = shard.newestPeer(after: verdict, previous: newestPeer)
      return try await perform(verdict, topology, files, master: nil)
    }
  }

  /// The failed starts with these files. Those from before a repair of the files do not count.
  private func failures(of files: DataFiles) -> StartRecord? {
    failedStarts?.fingerprint == files.fingerprint ? failedStarts : nil
  }

  /// Returns the disk with its history and its defect, and logs the latter.
  private func read(_ files: DataFiles, _ disk: DiskState) -> DiskState {
    let (fingerprint, failures) = (files.fingerprint, failures(of: files))
    let isNeeded = disk.content != .unused || failures != nil
    let contents = isNeeded ? files.read(verifiesSnapshots: failures != nil) : DataFiles.Contents()
    var result = disk
    if disk.hasData { result.history = contents.history }
    if let damage = contents.damage {
      result.defect = damage.defect
      warn("Redis cannot load its data: \(damage.text). \(files.repair)")
    } else if let failures, failures.isPersistent {
      result.defect = .cannotLoad
      warn(
        "The last \(failures.count) starts of Redis failed. Look for the cause in Redis' log, and "
          + "for a lack of memory in the kernel's. Redis loads \(files.paths.joined(separator: ", ")). "
          + "If a file is damaged, repair the node as follows. \(files.repair)")
    }
    lastRead = (disk, fingerprint, contents, result)
    return result
  }

  private func announce(
    _ disk: DiskState, _ stage: Beacon.Stage, in shard: MasterlessShard, _ files: DataFiles
  ) async {
    isListening = isListening || shard.mayListen(after: began.duration(to: .now))
    guard isListening else { return }
    // Other guards wait for one that is reading, so it must stop answering if its disk hangs.
    let lifetime: Duration? =
      stage == .reading
      ? Self.readingTime + .seconds(files.byteCount / Self.readBytesPerSecondMin) : nil
    do {
      try await server.serve(shard.beacon(disk, stage), for: files.node, lifetime: lifetime)
    } catch {
      warn("\(error)")
    }
  }

  private func perform(
    _ verdict: StartVerdict, _ topology: any GuardedTopology, _ files: DataFiles,
    master identity: NodeIdentity?
  ) async throws -> Attempt {
    switch verdict {
    case .wait(let reason): return .waiting(reason.description)
    case .promote(let replica, let master):
      do {
        try await topology.promote(replica, replacing: master)
        return .waiting("the guard has asked the servers to promote \(replica)")
      } catch {
        return .waiting("\(error)")
      }
    case .startUnchanged:
      keep(files, unlessIn: identity)
      return finish("Starting as a replica\(node.isCluster ? " or a new node" : "").", files)
    case .startUnchecked(let reason): return startUnchecked("\(reason).", files, master: identity)
    case .follow(let master):
      try follow(master, files.node)
      keep(files, unlessIn: identity)
      return finish("Starting as a replica of \(master).", files)
    case .startAsSuccessor(let master):
      try follow(master, files.node)
      keep(files, unlessIn: nil)
      let message = "Starting to replace master \(master), because this node has the newest data."
      return finish(message, files, isSuccessor: true)
    case .startAsMaster(let replicas):
      if files.node.isReplica { try files.node.removeReplicaOf() }
      // A silent replica may have replaced this master.
      if !replicas.isEmpty { keep(files, unlessIn: nil) }
      for replica in replicas {
        warn("Possible data loss: replica \(replica) may have later writes.")
      }
      return finish("Starting as the master, because no replica is known to be ahead.", files)
    }
  }

  /// Leaves no mark, so that doctor lists the node as unguarded.
  private func startUnchecked(_ reason: String, _ files: DataFiles, master: NodeIdentity?)
    -> Attempt
  {
    keep(files, unlessIn: master)
    files.forgetStop()
    return .done("Starting as a replica without any check: \(reason)")
  }

  /// In a cluster, nodes find their new master by themselves.
  private func follow(_ master: NodeAddress, _ node: NodeFile) throws {
    guard !node.isCluster, !node.follows(master) else { return }
    do {
      try node.appendReplicaOf(master)
    } catch  where node.isReplica {
      warn("\(error) The node follows its former master until Sentinel repoints it.")
    }
  }

  private func keep(_ files: DataFiles, unlessIn master: NodeIdentity?) {
    let disk = files.state
    guard disk.hasData, master.map(disk.isContained) != true else { return }
    do {
      warn(
        "Keeping the current data files in \(try files.keep()), in place of any earlier ones. "
          + "If the master lacks writes, see guides/guard.md.")
    } catch {
      warn("\(error)")
    }
  }

  private func finish(_ message: String, _ files: DataFiles, isSuccessor: Bool = false) -> Attempt {
    files.recordStart(after: failures(of: files))
    do {
      try files.node.mark(at: UInt32(clamping: time(nil)), isSuccessor: isSuccessor)
    } catch {
      warn("\(error) Unless the file is writable, doctor lists this node as unguarded.")
    }
    return .done(message)
  }

  private func warn(_ text: String) { if warnings.insert(text).inserted { nodeGuard.log(text) } }
}
