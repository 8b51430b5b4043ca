// SPDX-License-Identifier: Apache-2.0

import Failover

extension TopologyMonitor {
  /// Asks every seed on a new connection which cluster it belongs to.
  package func surveySeeds() async throws(SeedSurvey.Obstacle) -> SeedSurvey {
    // No request waits for this, and a seed that is merely slow must not lose its vote.
    let timeoutMilliseconds: Int64 = 5000
    let results: [ClusterEvent] = await inOrder(configuration.cluster?.seeds ?? []) { seed in
      var configuration = self.configuration
      configuration.timings.connectTimeoutMilliseconds = timeoutMilliseconds
      configuration.timings.queryTimeoutMilliseconds = timeoutMilliseconds
      configuration.timings.probeTimeoutMilliseconds = timeoutMilliseconds
      var worker = ClusterNodeWorker(seed, configuration, self.group, self.inbox)
      return await worker.survey()
    }
    return try SeedSurvey(results)
  }

  /// Switches to the surveyed cluster, unless it is already in use.
  package func accept(_ survey: SeedSurvey, askedBy asker: String) {
    inbox.post(.cluster(.accepted(survey.seed, survey.reply, askedBy: asker)))
  }
}
