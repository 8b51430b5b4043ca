// SPDX-License-Identifier: Apache-2.0

// Redis closes a connection that exceeds one of its size limits, and apps share connections.
extension Doctor {
  static let limitChecks: [Check] = [requestLimits, replyLimit, poolLimits]

  private static let poolLimits: Check = { facts in
    facts.reachableNodes.compactMap { node -> Finding? in
      guard let limit = node.infoNumber("maxclients"), limit > 0, limit < facts.dedicatedMax else {
        return nil
      }
      return Finding(
        .advice, "pool-exceeds-maxclients", node.address,
        "maxclients is \(limit), but this host alone may open \(facts.dedicatedMax) dedicated connections",
        "At the limit, Redis rejects the other hosts too. Raise maxclients, or lower "
          + "pool.blockingPerWorker and pool.leasedPerWorker.")
    }
  }

  private static let requestLimits: Check = { facts in
    facts.reachableNodes.flatMap { node in
      ["proto-max-bulk-len", "client-query-buffer-limit"].compactMap { name -> Finding? in
        guard let limit = node.number(name), limit > 0, limit < facts.requestBytesMax else {
          return nil
        }
        return Finding(
          .warning, "request-limit", node.address,
          "\(name) is \(limit) bytes, below limits.requestBytes (\(facts.requestBytesMax))",
          "Redis closes a connection that sends a larger request, and apps share connections. "
            + "Lower limits.requestBytes to \(limit), or raise \(name) on every node.")
      }
    }
  }

  /// Even a limit above Holdfast's own can be reached, because Redis buffers a whole reply first.
  private static let replyLimit: Check = { facts in
    facts.reachableNodes.compactMap { node -> Finding? in
      // Each class is followed by its hard limit, its soft limit and the soft limit's seconds.
      let words = (node.settings["client-output-buffer-limit"] ?? "").split(separator: " ")
      let limits = words.drop { $0 != "normal" }.dropFirst().prefix(2).compactMap { Int64($0) }
      guard let limit = limits.filter({ $0 > 0 }).min() else { return nil }
      let isLower = limit < facts.replyBytesMax
      return Finding(
        isLower ? .warning : .advice, "reply-limit", node.address,
        "client-output-buffer-limit for normal clients is \(limit) bytes"
          + (isLower ? ", below limits.outputBytesPerClient (\(facts.replyBytesMax))" : ""),
        "Redis closes a connection whose replies exceed it, and apps share connections. Run "
          + "CONFIG SET client-output-buffer-limit \"normal 0 0 0\" on every node.")
    }
  }
}
