// SPDX-License-Identifier: Apache-2.0

// Memory, eviction and buffer limits.
extension Doctor {
  static let memoryChecks: [Check] = [
    eviction, memoryLimit, evicted, outputLimits, idleTimeout, blockingFrees, encodings,
  ]

  private static let encodings: Check = { facts in
    facts.reachableNodes.compactMap { node in
      let commands: [String] =
        compactValueLimits
        .filter { node.number($0.parameter) ?? .max < $0.bytes }
        .map { "CONFIG SET \($0.parameter) \($0.bytes)" }
      guard !commands.isEmpty else { return nil }
      return Finding(
        .advice, "sessions-not-compact", node.address,
        "native sessions can take twice as much memory as they need",
        "Redis' compact encoding is limited to shorter values. If you use native sessions, run "
          + "\(commands.joined(separator: ", ")) on every node. Then run CONFIG REWRITE.")
    }
  }

  private static let blockingFrees: Check = { facts in
    facts.reachableNodes.compactMap { node in
      // Redis 6.2 sets one parameter per command.
      let commands: [String] = lazyFreeParameters.filter { node.settings[$0] == "no" }
        .map { "CONFIG SET \($0) yes" }
      guard !commands.isEmpty else { return nil }
      return Finding(
        .advice, "blocking-frees", node.address, "removing a large key blocks Redis",
        "A long block can cause a failover. Run \(commands.joined(separator: ", ")) on every node. "
          + "Then run CONFIG REWRITE.")
    }
  }

  private static let eviction: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let policy = node.settings["maxmemory-policy"], policy != "noeviction",
        node.settings["maxmemory"] != "0" || policy.hasPrefix("allkeys")
      else { return nil }
      let isBounded = node.settings["maxmemory"].map { $0 != "0" } ?? true
      return Finding(
        isBounded ? .critical : .warning, "eviction", node.address, "maxmemory-policy is \(policy)",
        "When memory is full, Redis evicts sessions and users are logged out. Run CONFIG SET "
          + "maxmemory-policy noeviction, and move caches to a separate Redis."
      )
    }
  }

  private static let memoryLimit: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let most = node.number("maxmemory") else { return nil }
      if most == 0 {
        return Finding(
          .advice, "maxmemory-unset", node.address, "maxmemory is not set",
          "The kernel may kill Redis when memory runs out. Set maxmemory below the host's RAM, "
            + "with maxmemory-policy noeviction."
        )
      }
      // Buffers for replicas and for the append-only file do not count towards `maxmemory`.
      let uncounted = node.infoNumber("mem_not_counted_for_evict") ?? 0
      guard most > 0, let all = node.infoNumber("used_memory"), all - uncounted > most / 10 * 8
      else { return nil }
      // Expired keys make room now and then, so a full Redis is often slightly below its limit.
      let percent = (all - uncounted) * 100 / most
      let isFull = percent >= 99
      return Finding(
        isFull ? .critical : .warning, isFull ? "memory-full" : "memory-nearly-full", node.address,
        "\(percent)% of maxmemory is in use",
        "At the limit, Redis rejects writes or evicts keys. Raise maxmemory, shorten session "
          + "lifetimes, or find keys without an expiry with `holdfast sessions sweep`."
      )
    }
  }

  private static let evicted: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let count = node.infoNumber("evicted_keys"), count > 0 else {
        return nil
      }
      return Finding(
        .warning, "keys-were-evicted", node.address,
        "\(count) keys have been evicted since Redis started",
        "Some of them may have been sessions. Check maxmemory and maxmemory-policy.")
    }
  }

  private static let outputLimits: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let text = node.settings["client-output-buffer-limit"] else { return nil }
      let words = text.split(separator: " ").map(String.init)
      guard let index = words.firstIndex(where: { ["slave", "replica"].contains($0) }),
        index + 1 < words.count, let hard = Int64(words[index + 1]), hard > 0, hard < 64 << 20
      else { return nil }
      return Finding(
        .warning, "replica-output-limit", node.address,
        "client-output-buffer-limit disconnects replicas at \(hard) bytes",
        "A brief delay can force a full resync. Run CONFIG SET "
          + "client-output-buffer-limit \"\(replicaOutputLimit)\".")
    }
  }

  private static let idleTimeout: Check = { facts in
    facts.reachableNodes.compactMap { node in
      guard let seconds = node.number("timeout"), seconds > 0, seconds < 30 else { return nil }
      return Finding(
        .advice, "idle-timeout", node.address, "timeout is \(seconds) s",
        "Redis keeps closing Holdfast's idle connections. Run CONFIG SET timeout 0.")
    }
  }
}
