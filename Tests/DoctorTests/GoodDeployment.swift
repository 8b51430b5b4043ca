// SPDX-License-Identifier: Apache-2.0
import Failover
@testable import Doctor

extension DeploymentFacts {
  static func server(_ host: String, _ port: Int, _ role: String) -> Server {
    var server = Server(host: host, port: port)
    server.info = [
      "role": role, "redis_version": "7.0.15",
      "redis_mode": role == "sentinel" ? role : "standalone",
    ]
    server.skewMilliseconds = 3
    return server
  }

  static var healthy: DeploymentFacts {
    var facts = Self()
    facts.masterName = "main"
    facts.isAuthenticated = true
    facts.failover.hostLossMilliseconds = 600
    facts.writeRule = .inSync(minReplicas: 1)
    facts.allowedNetworks = ["127.0.0.0/8", "10.0.0.0/8"]
    facts.sentinels = (1...3).map { index in
      var sentinel = server("10.0.1.\(index)", 26379, "sentinel")
      sentinel.settings = [
        "quorum": "2", "down-after-milliseconds": "5000", "failover-timeout": "60000",
        "parallel-syncs": "1",
      ]
      return sentinel
    }
    facts.nodes = (1...3).map { index in
      var node = server("10.0.0.\(index)", 6379, index == 1 ? "master" : "slave")
      node.settings = [
        "maxmemory": "1073741824", "maxmemory-policy": "noeviction", "save": "3600 1",
        "appendonly": "yes", "min-replicas-to-write": "1", "repl-backlog-size": "67108864",
        "replica-priority": "100", "replica-read-only": "yes", "timeout": "0",
        "client-output-buffer-limit": "normal 0 0 0 slave 268435456 67108864 60 pubsub 1 1 1",
      ]
      node.info["used_memory"] = "1000000"
      node.info["evicted_keys"] = "0"
      node.missingPermissions = []
      node.mayPublishAsSentinel = false
      node.directClientCount = 0
      if index > 1 { node.info["master_link_status"] = "up" }
      return node
    }
    return facts
  }
}
