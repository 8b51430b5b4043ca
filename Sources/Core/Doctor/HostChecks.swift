// SPDX-License-Identifier: Apache-2.0

// The daemon itself, and the host that it runs on.
extension Doctor {
  static let hostChecks: [Check] = [
    notServing, failingRequests, troubles, descriptors, memory, stopTimeout, backlog, unseenClients,
    secrets,
    certificates, serverCertificates, unverified, crowdedUser,
  ]

  /// An outage is a finding even if no cause is found.
  private static let notServing: Check = { facts in
    guard let outage = facts.outage else { return [] }
    if let cluster = facts.cluster { return [clusterOutage(outage, cluster)] }
    let impact: String = "Requests are waiting or failing.\(outage.advice.map { " \($0)" } ?? "")"
    return [
      Finding(
        .critical, "not-serving", "this host",
        "no usable master for \(outage.seconds) s: \(outage.reason)",
        facts.masterName == nil
          ? "\(impact) Check that Redis is up, then check redis.address, "
            + "redis.username, "
            + "redis.passwordFile and redis.tls."
          : "\(impact) Fix the findings below. If other hosts are serving, "
            + "check this host's network, credentials and settings."
      )
    ]
  }

  private static func clusterOutage(
    _ outage: DeploymentFacts.Outage, _ cluster: ClusterFacts
  ) -> Finding {
    let total = cluster.shards.count
    let down = total - cluster.servingShardCount
    var title = "no usable master for \(outage.seconds) s: \(outage.reason)"
    var impact = "Requests are waiting or failing."
    if down > 0, down < total {
      title = "no usable master for \(down) of \(total) shards (\(outage.seconds) s so far): "
      title += outage.reason
      impact = "Requests for the affected slots are waiting or failing; the others are served."
    }
    if let fix = outage.advice { impact += " \(fix)" }
    var advice = "Check that the nodes in cluster.addresses are up and belong to one cluster, then "
    advice += "check redis.username, redis.passwordFile and redis.tls."
    if cluster.awaitsAcceptance {
      advice = "If the cluster was rebuilt or replaced, run `holdfast cluster accept` on every "
      advice += "host. Otherwise restore its nodes, and correct cluster.addresses."
    } else if total > 0 {
      advice = "Fix any findings below. If other hosts are not affected, check this host's "
      advice += "network, credentials and settings."
    }
    return Finding(.critical, "not-serving", "this host", title, "\(impact) \(advice)")
  }

  private static let failingRequests: Check = { facts in
    facts.failingRequests.map {
      Finding(.critical, "requests-failing", $0.part, $0.text, $0.advice)
    }
  }

  private static let troubles: Check = { facts in
    facts.troubles.map { trouble in
      let isNamed = trouble.text.hasPrefix("\(trouble.part): ")
      let text = isNamed ? String(trouble.text.dropFirst(trouble.part.count + 2)) : trouble.text
      return Finding(.warning, "trouble", trouble.part, text, trouble.advice)
    }
  }

  private static let descriptors: Check = { facts in
    guard let limit = facts.descriptorsMax, limit < facts.descriptorsNeeded else { return [] }
    return [
      Finding(
        .warning, "descriptors-few", "this host",
        "the open file limit is \(limit), but limits.clients needs \(facts.descriptorsNeeded)",
        "Raise LimitNOFILE= in the systemd unit, or lower limits.clients."
      )
    ]
  }

  private static let memory: Check = { facts in
    guard let limit = facts.memoryBytesMax, limit < facts.memoryBytesNeeded else { return [] }
    let (allowed, needed) = (limit >> 20, facts.memoryBytesNeeded >> 20)
    return [
      Finding(
        .warning, "memory-few", "this host",
        "the memory limit is \(allowed) MiB, but holdfastd may need \(needed) MiB",
        "The kernel could kill holdfastd under load. Raise MemoryMax= or the container's limit, "
          + "or lower "
          + "limits.inFlightBytesTotal and limits.outputBytesTotal.")
    ]
  }

  private static let stopTimeout: Check = { facts in
    guard let limit = facts.stopMilliseconds, limit <= facts.drainMilliseconds else { return [] }
    return [
      Finding(
        .warning, "stop-timeout-short", "this host",
        "systemd's stop timeout is \(limit) ms, but draining may take \(facts.drainMilliseconds) "
          + "ms",
        "A restart could abort in-flight requests. Raise TimeoutStopSec=, or lower "
          + "shutdown.drainMilliseconds.")
    ]
  }

  private static let backlog: Check = { facts in
    if facts.backlogMax == nil, facts.backlogNeeded > 0 {
      return [
        Finding(
          .advice, "backlog-not-asked", "this host", "net.core.somaxconn could not be read",
          "Check that it is at least listen.backlog, which is \(facts.backlogNeeded).")
      ]
    }
    guard let limit = facts.backlogMax, limit < facts.backlogNeeded else { return [] }
    return [
      Finding(
        .advice, "backlog-short", "this host",
        "net.core.somaxconn is \(limit), below listen.backlog (\(facts.backlogNeeded))",
        "Bursts of connections may be delayed or refused. Run sysctl "
          + "net.core.somaxconn=\(facts.backlogNeeded)."
      )
    ]
  }

  private static let unseenClients: Check = { facts in
    guard facts.unseenClients > 0 else { return [] }
    return [
      Finding(
        .advice, "processes-unseen", "this host",
        "\(facts.unseenClients) connections come from processes in another PID namespace",
        "If such a process dies, its locks remain until they expire. Share the PID namespace "
          + "(shareProcessNamespace or --pid), or use short lock TTLs."
      )
    ]
  }

  private static let crowdedUser: Check = { facts in
    let (count, most) = (facts.largestUserSessions, facts.perUserMax)
    guard count > 0, count >= most / 10 * 8 else { return [] }
    return [
      Finding(
        .advice, "user-crowded", "sessions",
        "a user has \(count) sessions, and sessions.perUserMax is \(most)",
        "At the limit, each login revokes that user's oldest session. Make automated clients "
          + "reuse their session, or give it a short IDLE timeout."
      )
    ]
  }

  private static let secrets: Check = { facts in
    facts.readableSecrets.map { secret in
      Finding(
        .warning, "secret-readable", secret.key, "\(secret.path) is world-readable",
        "Any local user can read this secret. Run chmod o= \(secret.path).")
    }
  }

  private static let certificates: Check = { facts in
    facts.certificates.compactMap { certificate in
      expiry(
        certificate.daysLeft, certificate.key, certificate.path,
        "TLS connections fail with an expired certificate. Replace the file; holdfastd reloads it "
          + "automatically."
      )
    }
  }

  /// An expired server certificate locks out all hosts at the same time.
  private static let serverCertificates: Check = { facts in
    (facts.sentinels + facts.nodes).compactMap { server in
      server.certificateDaysLeft.flatMap { days in
        expiry(
          days, server.address, "the server certificate",
          "No host can connect after it expires. Replace it, then "
            + (facts.sentinels.contains(server)
              ? "restart the sentinel." : "run CONFIG SET tls-cert-file to load it."))
      }
    }
  }

  /// Nil if at least 30 days remain.
  private static func expiry(
    _ days: Int, _ subject: String, _ what: String, _ advice: String
  ) -> Finding? {
    guard days < 30 else { return nil }
    return Finding(
      days < 3 ? .critical : .warning, "certificate-ends", subject,
      days < 0
        ? "\(what) expired \(days == -1 ? "1 day" : "\(-days) days") ago"
        : "\(what) expires in \(days == 1 ? "1 day" : "\(days) days")",
      advice)
  }

  private static let unverified: Check = { facts in
    facts.unverifiedTLS.map {
      Finding(
        .warning, "tls-unverified", $0, "server certificates are not verified",
        "Anyone on the network path can read and modify sessions. Set caFile and verify: full.")
    }
  }
}
