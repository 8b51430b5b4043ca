// SPDX-License-Identifier: Apache-2.0
import Failover

/// What a generated deployment's servers report, and what follows for an installation.
struct Census {
  struct Answer {
    var passwords = PasswordStage.Report(newest: 0)
    /// Nil for a sentinel.
    var node: NodeIdentity?
    var hasData = false
    var usesUnknownPassword = false
    var table: ClusterNodeTable?
    var poll: SentinelPoll?
  }

  /// How a blank host starts.
  enum Entry: Equatable {
    /// With the generated roles. The guard delays an empty master's start until its replicas have
    /// answered.
    case first
    /// As replicas of these masters, one for each shard.
    case join([NodeAddress])
    case wait(String)
  }

  let manifest: Manifest
  var answers: [NodeAddress: Answer] = [:]
  var failures: [NodeAddress: ProbeFailure] = [:]

  func addresses(on hosts: [String]) -> [NodeAddress] {
    hosts.flatMap { host in manifest.servers.map { $0.address(on: host) } }
  }

  /// Each shard's running master; nil if one is missing or disputed.
  var masters: [NodeAddress]? {
    let found = manifest.nodePorts.map(claimants)
    let named = Set(answers.values.compactMap(\.poll?.master)).filter { $0.host != "127.0.0.1" }
    guard found.allSatisfy({ $0.count == 1 }), manifest.isCluster || named == Set(found[0]) else {
      return nil
    }
    return found.map { $0[0] }
  }

  private func claimants(port: Int) -> [NodeAddress] {
    answers.filter {
      $0.port == port && $1.node?.isMaster == true && $1.table?.myself?.slots.isEmpty != true
    }.map(\.key)
  }

  func entry(of host: String) -> Entry {
    if let masters { return .join(masters) }
    let port = manifest.nodePorts[manifest.isCluster ? manifest.hosts.firstIndex(of: host) ?? 0 : 0]
    let isInUse =
      !claimants(port: port).isEmpty || answers.contains { $0.port == port && $1.hasData }
    guard isInUse || manifest.replaced.contains(host) else { return .first }
    return .wait(
      answers.isEmpty
        ? "no other server answers, and a replacement can only join a running deployment"
        : "a master is missing, and no failover has replaced it (see guides/guard.md)")
  }

  /// Why the files cannot be meant for the servers at their addresses. Sentinels do not count,
  /// because on a host that awaits its installation, the package's own sentinel answers.
  var mismatch: String? {
    for address in addresses(on: manifest.hosts) where address.port != Server.sentinel.port {
      if answers[address]?.usesUnknownPassword == true {
        return "\(address) uses passwords that these files lack. Use the current directory."
      }
      switch failures[address] {
      case .authentication:
        return "\(address) rejects these files' passwords. Check the address, and use the "
          + "deployment's current directory."
      case .tls(let reason):
        return "The TLS connection to \(address) failed: \(reason). To renew a certificate or "
          + "change the CA, see guides/changes.md in the manual."
      default: break
      }
    }
    return nil
  }

  /// A replaced host that the servers can still reach.
  var survivor: String? { manifest.retired.first { host in live.contains { $0.host == host } } }

  /// A running server that was added by hand, and gets no new passwords.
  var unmanaged: NodeAddress? {
    let replicas = answers.values.flatMap { $0.poll?.replicas ?? [] }.filter(\.isFollowing)
    return (live + replicas.map(\.address)).first { !addresses(on: manifest.hosts).contains($0) }
  }

  private var live: [NodeAddress] {
    answers.values.flatMap { answer -> [NodeAddress] in
      let nodes = (answer.table?.nodes ?? []).filter { !$0.isFailed && !$0.isSuspected }
      let sentinels = (answer.poll?.peers ?? []).filter { !$0.flags.isDown }
      let master = answer.node?.isLinkedToMaster == true ? answer.node?.master : nil
      return (nodes.map(\.address) + [master]).compactMap { $0 } + sentinels.map(\.address)
    }
  }

  /// Why one of these servers could not take part in a failover.
  func whyUnready(_ addresses: [NodeAddress]) -> String? {
    for address in addresses {
      guard let answer = answers[address] else {
        return "\(address) does not answer (\(failures[address]?.reason ?? "not running"))"
      }
      if let node = answer.node, !node.isLinkedToMaster,
        !claimants(port: address.port).contains(address)
      {
        return "\(address) is not replicating"
      }
      guard let poll = answer.poll else { continue }
      let known: [NodeAddress?] =
        (poll.peers ?? []).filter { !$0.flags.isDown }.map(\.address)
        + (poll.replicas ?? []).filter(\.isFollowing).map(\.address) + [poll.master, address]
      let missing = self.addresses(on: manifest.hosts).first {
        answers[$0] != nil && answers[$0]?.node.map { $0.isMaster || $0.isLinkedToMaster } != false
          && !known.contains($0)
      }
      if let missing { return "sentinel \(address) has not found \(missing)" }
    }
    return nil
  }

  /// The next commands that add a host's new nodes to the cluster, and remove the replaced ones.
  func clusterSteps(for host: String) -> [(node: NodeAddress, command: [String])] {
    var steps: [(node: NodeAddress, command: [String])] = []
    for master in masters ?? [] {
      let address = NodeAddress(host: host, port: master.port)
      guard let table = answers[address]?.table, let own = table.myself, own.slots.isEmpty,
        let theirs = answers[master]?.table, let id = theirs.myself?.id
      else { continue }
      // Gossip would take longer, and a master votes only for nodes that it knows.
      for (other, answer) in answers
      where answer.table?.nodes.contains(where: { $0.id == own.id }) == false {
        steps.append((address, ["CLUSTER", "MEET", other.host, "\(other.port)"]))
      }
      if own.isMaster { steps.append((address, ["CLUSTER", "REPLICATE", id])) }
    }
    let live = Set(answers.values.compactMap(\.table?.myself?.id))
    for (address, answer) in answers {
      for node in answer.table?.nodes ?? [] where node.slots.isEmpty && !live.contains(node.id) {
        // The cluster lists a node without an address once another node answers at that address.
        let isReplaced = node.address.map {
          manifest.retired.contains($0.host) || answers[$0] != nil
        }
        if isReplaced ?? true { steps.append((address, ["CLUSTER", "FORGET", node.id])) }
      }
    }
    return steps
  }

  /// The sentinels that still list a replaced server.
  var outdatedSentinels: [NodeAddress] {
    addresses(on: manifest.hosts).filter { address in
      guard let poll = answers[address]?.poll else { return false }
      let listed = (poll.peers ?? []).map(\.address) + (poll.replicas ?? []).map(\.address)
      return listed.contains { manifest.retired.contains($0.host) }
    }
  }
}
