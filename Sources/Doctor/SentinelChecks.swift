// SPDX-License-Identifier: Apache-2.0

// Whether the sentinels can do their work.
extension Doctor {
  static let sentinelChecks: [Check] = [
    sentinelCount, sentinelReach, forgotten, strangers, unheard, sentinelAnswers, sentinelMasters,
    otherProcess, sentinelSight, sentinelPeers, peersNotAsked, tilt, sentinelHosts, quorum,
    agreement, downAfter, haste, retryTime, scripts,
  ]

  /// After a restart sentinels hear of the new process within ten seconds.
  private static let otherProcess: Check = { facts in
    guard let master = facts.master, let used = master.info["run_id"],
      (master.infoNumber("uptime_in_seconds") ?? 0) > 15
    else { return [] }
    // In a failover sentinels still tell of the old master.
    let naming = facts.reachableSentinels.filter { $0.names(master) }
    let watched = Set(naming.compactMap { $0.settings["runid"] }.filter { !$0.isEmpty })
    guard !watched.isEmpty, !watched.contains(used) else { return [] }
    return [
      Finding(
        .critical, "master-another", master.address,
        "it is another Redis than the one that the sentinels watch by this name",
        "What is written here is elsewhere for other hosts. Mend how this host resolves the name: DNS, "
          + "/etc/hosts.")
    ]
  }

  private static let sentinelCount: Check = { facts in
    guard facts.masterName != nil else {
      return [
        Finding(
          .advice, "no-sentinel", deployment, "one fixed Redis, without Sentinel",
          "Nobody replaces it when it fails. For production run three sentinels and two replicas, and set "
            + "sentinel.addresses.")
      ]
    }
    let count = facts.sentinels.count
    if count < 3 {
      return [
        Finding(
          .critical, "sentinels-too-few", deployment, "\(count) sentinels",
          "A failover needs a majority of all sentinels: with fewer than three, one dead host ends "
            + "all failovers. Run three, on three hosts.")
      ]
    }
    guard count.isMultiple(of: 2) else { return [] }
    return [
      Finding(
        .advice, "sentinels-even", deployment, "\(count) sentinels, an even number",
        "A majority of \(count) survives no more losses than one of \(count - 1), and a cut in two "
          + "halves leaves none. Add or remove one.")
    ]
  }

  private static let sentinelReach: Check = { facts in
    facts.sentinels.compactMap { sentinel in
      guard let failure = sentinel.failure else { return nil }
      let severity: Finding.Severity = facts.isSentinelMajorityReachable ? .warning : .critical
      if sentinel.isProtected {
        return Finding(
          severity, "protected-mode", sentinel.address, failure,
          "Set protected-mode no there, and a password (requirepass) where others reach its port.")
      }
      if sentinel.refusesCredentials {
        return Finding(
          severity, "sentinel-refuses-credentials", sentinel.address, failure,
          "Mend sentinel.passwordFile and sentinel.username here. Sentinels have passwords and users of "
            + "their own: those of Redis do not count there.")
      }
      return Finding(
        severity, "sentinel-unreachable", sentinel.address,
        "does not answer this host: \(failure)",
        (severity == .critical
          ? "Without a majority of them nothing fails over. "
          : "A planned failover that it leads may lose the last second's writes. ")
          + "Start it, or mend the network. If it is gone for good, run SENTINEL RESET "
          + "\(facts.masterName ?? "") on the others, one after another: they count it still.")
    }
  }

  /// The daemon follows sentinels that move. Its settings do not.
  private static let forgotten: Check = { facts in
    let isLast = facts.forgottenSentinels.count >= facts.seedCount
    return facts.forgottenSentinels.map { sentinel in
      Finding(
        isLast ? .critical : .advice, "sentinel-replaced", sentinel.address,
        "sentinel.addresses names it, and the other sentinels know it no more",
        (isLast ? "At its next start the daemon finds no sentinel, and so no master. " : "")
          + "Put the present ones there: "
          + facts.reachableSentinels.map(\.address).joined(separator: ", ") + ".")
    }
  }

  private static let strangers: Check = { facts in
    facts.strangerSentinels.map {
      Finding(
        .critical, "sentinel-stranger", $0.address,
        "it watches another deployment's master of the same name",
        "A daemon that starts while this deployment's sentinels are silent would write there. Take it "
          + "out of sentinel.addresses, and change nothing at that sentinel unless it is meant to be "
          + "one of these.")
    }
  }

  /// Questions are asked ten times a second where events are missing. They may come too late.
  private static let unheard: Check = { facts in
    facts.reachableSentinels.filter { $0.isHeard == false && $0.settingsRefusal == nil }.map {
      Finding(
        .warning, "sentinel-unheard", $0.address, "its events do not reach this host",
        "In a failover that it leads, the last acknowledged writes may be lost. Let the daemon's user "
          + "there subscribe: ACL SETUSER NAME \(sentinelUserRules).")
    }
  }

  /// A sentinel that answers with an error does not help either.
  private static let sentinelAnswers: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      if let mode = sentinel.mode, mode != "sentinel" {
        return Finding(
          .critical, "not-a-sentinel", sentinel.address, "that is a Redis, not a Sentinel",
          "Sentinels listen on port 26379 unless told otherwise. Mend sentinel.addresses.")
      }
      guard let refusal = sentinel.settingsRefusal else { return nil }
      let name = facts.masterName ?? ""
      return refusal.contains("No such master")
        ? Finding(
          .critical, "master-unknown", sentinel.address, "it watches no master named '\(name)'",
          "SENTINEL MASTERS lists the names that it knows. Mend sentinel.master, or SENTINEL MONITOR "
            + "\(name) there.")
        : Finding(
          .critical, "sentinel-refuses", sentinel.address,
          "it does not answer SENTINEL MASTER: \(refusal)",
          "The daemon's user there needs the rules that config/sentinel.conf.example has.")
    }
  }

  /// All sentinels must watch the same master. A failover's leader tells of the old one to its end.
  private static let sentinelMasters: Check = { facts in
    let named = facts.reachableSentinels.compactMap { sentinel -> (String, String)? in
      guard let host = sentinel.settings["ip"], let port = sentinel.number("port"),
        !sentinel.hasFlag("failover_in_progress")
      else { return nil }
      return (
        DeploymentFacts.Server(host: host, port: Int(clamping: port)).address, sentinel.address
      )
    }
    let byMaster = Dictionary(grouping: named) { $0.0 }.mapValues { $0.map(\.1).sorted() }
    // One sentinel may announce a host name and another the IP address of the same process.
    let runIDs = Set(facts.reachableSentinels.map { $0.settings["runid"] ?? "" })
    guard byMaster.count > 1, runIDs.count > 1 || runIDs.contains("") else { return [] }
    let text = byMaster.sorted { $0.key < $1.key }
      .map { "\($0.key) by \($0.value.joined(separator: " and "))" }.joined(separator: ", ")
    return [
      Finding(
        .critical, "masters-differ", deployment, "sentinels watch different masters: \(text)",
        "Right for some seconds of a failover. If it lasts, one of them was set up for another "
          + "deployment: SENTINEL REMOVE \(facts.masterName ?? "") there, and SENTINEL MONITOR with the "
          + "others' master.")
    ]
  }

  /// A sentinel that cannot log in at the master takes it for dead, and finds no replica either.
  private static let sentinelSight: Check = { facts in
    let blind = facts.reachableSentinels.filter { sentinel in
      sentinel.hasFlag("s_down")
        && facts.reachableNodes.contains {
          $0.role == "master" && sentinel.names($0)
        }
    }
    let isMajority = blind.count * 2 > facts.sentinels.count
    return blind.map {
      Finding(
        isMajority ? .critical : .warning, "sentinel-blind", $0.address,
        "it takes the master for down, which answers this host",
        "Right for some seconds after a restart. If it lasts it brings no failover to an end: it has no "
          + "valid password there (SENTINEL SET \(facts.masterName ?? "") auth-user and auth-pass, on "
          + "every sentinel), or the network between them is cut.")
    }
  }

  /// A sentinel may answer this host, and not reach the other sentinels.
  private static let sentinelPeers: Check = { facts in
    // Without a majority that answers, that is the reason.
    guard facts.isSentinelMajorityReachable else { return [] }
    // A quorum above the number of sentinels has a finding of its own.
    let alone = facts.reachableSentinels.filter {
      $0.quorumRefusal?.hasPrefix("NOQUORUM ") ?? false
        && $0.number("quorum") ?? 0 <= Int64(facts.sentinels.count)
    }
    let isMajority = alone.count * 2 > facts.sentinels.count
    return alone.map { sentinel in
      // Of `NOQUORUM 1 usable Sentinels. Not enough ...` only the first sentence says something
      // new.
      let count = (sentinel.quorumRefusal ?? "").dropFirst(9).prefix { $0 != "." }
      return Finding(
        isMajority ? .critical : .warning, "sentinel-alone", sentinel.address,
        "it reaches no majority of the sentinels: \(count)",
        "It cannot begin a failover. Mend the network between sentinels, give all the same requirepass, "
          + "and behind NAT or in containers set sentinel announce-ip.")
    }
  }

  private static let peersNotAsked: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      guard let refusal = sentinel.quorumRefusal, refusal.hasPrefix("NOPERM") else { return nil }
      return Finding(
        .advice, "quorum-not-asked", sentinel.address,
        "whether it reaches the other sentinels was not asked: \(refusal)",
        "Give the daemon's user there +sentinel|ckquorum.")
    }
  }

  private static let tilt: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel in
      guard sentinel.info["sentinel_tilt"] == "1" else { return nil }
      return Finding(
        .warning, "sentinel-tilt", sentinel.address,
        "it is in TILT: its clock jumped, or it stood still",
        "It takes part in no failover for 30 s. If it comes again, look at that machine's clock, load "
          + "and swap.")
    }
  }

  private static let sentinelHosts: Check = { facts in
    let byHost = Dictionary(grouping: facts.sentinels) { $0.host }
    let needed = facts.sentinels.count / 2 + 1
    return byHost.sorted { $0.key < $1.key }.compactMap { host, sentinels in
      guard sentinels.count > 1, !isLoopback(host) else { return nil }
      let isFatal = facts.sentinels.count - sentinels.count < needed
      // The master's host has a finding of its own.
      guard !isFatal || host != facts.master?.host else { return nil }
      return Finding(
        isFatal ? .critical : .warning, "sentinels-share-host", host,
        "\(sentinels.count) of \(facts.sentinels.count) sentinels run on this host",
        isFatal
          ? "When it fails the others are no majority, and nothing fails over. Spread them."
          : "They fail together. Spread them over hosts, best over rooms.")
    }
  }

  private static let quorum: Check = { facts in
    facts.reachableSentinels.compactMap { sentinel -> Finding? in
      guard let quorum = sentinel.number("quorum") else { return nil }
      let count = Int64(facts.sentinels.count)
      // Without a majority that answers, the silent ones have the finding.
      if quorum > count
        || quorum > Int64(facts.reachableSentinels.count) && facts.isSentinelMajorityReachable
      {
        return Finding(
          .critical, "quorum-unreachable", sentinel.address,
          "quorum \(quorum), and \(facts.reachableSentinels.count) sentinels answer",
          "The master can never be taken for down. "
            + (quorum <= count
              ? "Bring sentinels back."
              : "SENTINEL SET \(facts.masterName ?? "") quorum \(count / 2 + 1), on every sentinel.")
        )
      }
      if quorum < 2, count > 1 {
        return Finding(
          .warning, "quorum-one", sentinel.address, "quorum \(quorum)",
          "One sentinel with a bad network begins failovers. SENTINEL SET \(facts.masterName ?? "") "
            + "quorum \(count / 2 + 1), on every sentinel.")
      }
      return nil
    }
  }

  private static let agreement: Check = { facts in
    ["quorum", "down-after-milliseconds", "failover-timeout", "parallel-syncs"].compactMap { name in
      let values = Set(facts.reachableSentinels.compactMap { $0.settings[name] })
      guard values.count > 1 else { return nil }
      return Finding(
        .warning, "sentinels-differ", deployment,
        "sentinels have different values of \(name): \(values.sorted().joined(separator: ", "))",
        "Which one counts depends on who leads. SENTINEL SET \(facts.masterName ?? "") \(name) VALUE, "
          + "on every sentinel: they do not tell each other.")
    }
  }

  /// How long requests must wait for a master: Sentinel's patience, then 3 s for its failover.
  private static func waitMillisecondsMin(downAfterMilliseconds: Int64) -> Int64 {
    downAfterMilliseconds + 3000
  }

  private static let downAfter: Check = { facts in
    guard
      let value = facts.reachableSentinels.compactMap({ $0.number("down-after-milliseconds") })
        .max()
    else { return [] }
    let advised = downAfterMilliseconds(isHastened: facts.isHastened)
    let advisedWait = waitMillisecondsMin(downAfterMilliseconds: Int64(advised))
    let set =
      "SENTINEL SET \(facts.masterName ?? "") down-after-milliseconds \(advised), on every sentinel"
      + (value < advised && advisedWait > facts.waitMilliseconds
        ? ", and raise failover.waitMilliseconds to \(advisedWait)" : "")
    if waitMillisecondsMin(downAfterMilliseconds: value) > facts.waitMilliseconds {
      return [
        Finding(
          .critical, "down-after-beyond-wait", deployment,
          "down-after-milliseconds is \(value), and requests wait \(facts.waitMilliseconds) ms",
          "Requests fail before Sentinel has replaced a dead master. "
            + (value > advised ? "\(set), or raise" : "Raise") + " failover.waitMilliseconds.")
      ]
    }
    if value < 1000 {
      return [
        Finding(
          .warning, "down-after-short", deployment, "down-after-milliseconds is \(value)",
          "A pause of Redis (a fork, a slow command) becomes a failover. \(set).")
      ]
    }
    if value < downAfterMillisecondsMin {
      return [
        Finding(
          .advice, "down-after-tight", deployment, "down-after-milliseconds is \(value)",
          "After a crash Sentinel may take the new master for down, too, and replace it: that can "
            + "lose the writes in between. \(set).")
      ]
    }
    guard value > 10_000 else { return [] }
    return [
      Finding(
        .advice, "down-after-long", deployment, "down-after-milliseconds is \(value)",
        "Pages hang for that long when the master dies. \(set).")
    ]
  }

  private static let haste: Check = { facts in
    guard !facts.isHastened,
      let value = facts.reachableSentinels.compactMap({ $0.number("down-after-milliseconds") })
        .max(), value >= 3000,
      waitMillisecondsMin(downAfterMilliseconds: value) <= facts.waitMilliseconds
    else { return [] }
    return [
      Finding(
        .advice, "crashes-wait", deployment,
        "a dead master costs every request \(value) ms, which Sentinel waits for",
        "With failover.hasten: refused it costs about half a second: see Sources/Documentation/guides/fast-failover.md."
      )
    ]
  }

  private static let retryTime: Check = { facts in
    guard let value = facts.reachableSentinels.compactMap({ $0.number("failover-timeout") }).max(),
      value >= 180_000
    else { return [] }
    return [
      Finding(
        .advice, "failover-timeout-long", deployment, "failover-timeout is \(value)",
        "After a failed failover Sentinel waits twice that long for the next attempt. SENTINEL SET "
          + "\(facts.masterName ?? "") failover-timeout \(failoverTimeoutMilliseconds), on every "
          + "sentinel.")
    ]
  }

  private static let scripts: Check = { facts in
    facts.reachableSentinels.flatMap { sentinel in
      ["notification-script", "client-reconfig-script"].compactMap { name in
        guard let path = sentinel.settings[name], !path.isEmpty else { return nil }
        return Finding(
          .advice, "sentinel-script", sentinel.address, "\(name) is \(path)",
          "It was for clients that do not follow failovers: see that it does not restart or "
            + "reconfigure apps that use this daemon.")
      }
    }
  }

  static func isLoopback(_ host: String) -> Bool {
    host.hasPrefix("127.") || host == "::1" || host == "localhost"
  }
}

extension DeploymentFacts.Server {
  /// Whether this sentinel names the node as master, by the node's own address.
  fileprivate func names(_ node: Self) -> Bool {
    settings["ip"] == node.host && number("port") == Int64(node.port)
  }

  /// Whether this sentinel's `SENTINEL MASTER` has the flag.
  fileprivate func hasFlag(_ flag: Substring) -> Bool {
    settings["flags"]?.split(separator: ",").contains(flag) ?? false
  }
}
