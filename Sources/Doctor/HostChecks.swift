// SPDX-License-Identifier: Apache-2.0

// The daemon itself, and the host that it runs on.
extension Doctor {
  static let hostChecks: [Check] = [
    notServing, troubles, descriptors, memory, stopTimeout, backlog, unseenClients, secrets,
    certificates, serverCertificates, unverified, crowdedUser, formerKeys,
  ]

  /// An outage is a finding even where no cause is found.
  private static let notServing: Check = { facts in
    guard let outage = facts.outage else { return [] }
    return [
      Finding(
        .critical, "not-serving", "this host",
        "no master can be used for \(outage.seconds) s now: \(outage.reason)",
        facts.masterName == nil
          ? "Requests wait or fail. Start that Redis, or check redis.address, redis.username, "
            + "redis.passwordFile and redis.tls."
          : "Requests wait or fail. Mend first what follows here. If another host serves (`holdfast "
            + "status` there), it is this host's network, credentials or settings.")
    ]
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
        "\(limit) open files are allowed, and limits.clients needs \(facts.descriptorsNeeded)",
        "Clients beyond that are not accepted. Raise LimitNOFILE= of the unit, or lower limits.clients."
      )
    ]
  }

  private static let memory: Check = { facts in
    guard let limit = facts.memoryBytesMax, limit < facts.memoryBytesNeeded else { return [] }
    let (allowed, needed) = (limit >> 20, facts.memoryBytesNeeded >> 20)
    return [
      Finding(
        .warning, "memory-few", "this host",
        "the unit allows \(allowed) MiB, and clients may hold \(needed) MiB",
        "The kernel would end the daemon first. Raise MemoryMax= of the unit, or lower "
          + "limits.inFlightBytesTotal and limits.outputBytesTotal.")
    ]
  }

  private static let stopTimeout: Check = { facts in
    guard let limit = facts.stopMilliseconds, limit <= facts.drainMilliseconds else { return [] }
    return [
      Finding(
        .warning, "stop-timeout-short", "this host",
        "the unit kills the daemon \(limit) ms after it was told to stop, and requests in flight have "
          + "\(facts.drainMilliseconds) ms",
        "A restart would cut them off. Raise TimeoutStopSec= of the unit, or lower "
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
        "net.core.somaxconn is \(limit), and listen.backlog \(facts.backlogNeeded)",
        "When many apps connect at once, some wait longer or are refused. "
          + "sysctl net.core.somaxconn=\(facts.backlogNeeded).")
    ]
  }

  private static let unseenClients: Check = { facts in
    guard facts.unseenClients > 0 else { return [] }
    return [
      Finding(
        .advice, "processes-unseen", "this host",
        "\(facts.unseenClients) connections come from containers, whose processes cannot be seen here",
        "A lock of theirs outlives its process until its time is over. Let both use one pid namespace "
          + "(shareProcessNamespace, or --pid), or take locks with a short time.")
    ]
  }

  private static let crowdedUser: Check = { facts in
    let (count, most) = (facts.largestUserSessions, facts.perUserMax)
    guard count > 0, count >= most / 10 * 8 else { return [] }
    return [
      Finding(
        .advice, "user-crowded", "sessions",
        "a user has \(count) sessions, and sessions.perUserMax is \(most)",
        "At the limit each login ends that user's oldest session. A program that logs in again and again "
          + "should keep its session, or take a short one (IDLE).")
    ]
  }

  private static let formerKeys: Check = { facts in
    guard facts.keyLayout == "former" || facts.keyLayout == "moving" else { return [] }
    let advice =
      facts.keyLayout == "former"
      ? "Once every host runs this version:"
      : "Their upgrade has begun, so no earlier daemon may run any more. Where it was cut short:"
    return [
      Finding(
        .advice, "keys-former", "sessions",
        "sessions' keys are spelt as earlier versions spell them",
        "Sessions work, and cost Redis more until their keys are moved. \(advice) "
          + "holdfast sessions upgrade --yes.")
    ]
  }

  private static let secrets: Check = { facts in
    facts.readableSecrets.map { secret in
      Finding(
        .warning, "secret-readable", secret.key, "\(secret.path) can be read by every user",
        "Whoever has an account here has the password. chmod o= \(secret.path).")
    }
  }

  private static let certificates: Check = { facts in
    facts.certificates.compactMap { certificate in
      ending(
        certificate.daysLeft, certificate.key, certificate.path,
        "Connections are refused then. Replace the file: the daemon reads it again by itself.")
    }
  }

  /// Those of Redis and of the sentinels lock out all hosts at once.
  private static let serverCertificates: Check = { facts in
    (facts.sentinels + facts.nodes).compactMap { server in
      server.certificateDaysLeft.flatMap { days in
        ending(
          days, server.address, "its certificate",
          "No host can connect to it then. Replace it there: Redis reads it again after CONFIG SET "
            + "tls-cert-file, a sentinel after a restart.")
      }
    }
  }

  /// Nil while there is a month left.
  private static func ending(
    _ days: Int, _ subject: String, _ what: String, _ advice: String
  ) -> Finding? {
    guard days < 30 else { return nil }
    return Finding(
      days < 3 ? .critical : .warning, "certificate-ends", subject,
      days < 0
        ? "\(what) ended \(-days) days ago"
        : "\(what) ends in \(days == 1 ? "a day" : "\(days) days")",
      advice)
  }

  private static let unverified: Check = { facts in
    facts.unverifiedTLS.map {
      Finding(
        .warning, "tls-unverified", $0, "any certificate is taken for the right one",
        "Whoever is in between reads and changes every session. Name the authority (caFile), and set "
          + "verify: full.")
    }
  }
}
