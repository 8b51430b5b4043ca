// SPDX-License-Identifier: Apache-2.0
import Testing

@testable import Doctor

/// Stamps need proof that a restart keeps them, and only proof at the start refuses sessions.
struct ReplayTrustTests {
  /// Each element is one examination of a node: whether its default user may write.
  @Test(
    arguments: [
      ([], .unexamined), ([true], .complete), ([nil], .doubtful), ([false], .refused),
      ([false, false], .refused), ([false, true], .complete), ([true, false], .doubtful),
      ([nil, false], .doubtful), ([false, true, false], .doubtful),
    ] as [([Bool?], ReplayTrust)])
  func followsTheExaminations(examinations: [Bool?], expected: ReplayTrust) {
    var trust = ReplayTrust(user: "app")
    let silent = DeploymentFacts.Server(host: "b", port: 1)
    trust.update(with: [silent])
    for mayWrite in examinations {
      var node = DeploymentFacts.Server(host: "a", port: 1)
      (node.info, node.mayDefaultUserWrite) = (
        ["aof_enabled": "1", "redis_version": "7.2.0"], mayWrite
      )
      trust.update(with: [node, silent])
    }
    #expect(trust == expected && trust.allowsStamps == (expected == .complete))
    #expect((trust.sessionRefusal != nil) == (expected == .refused))
  }

  @Test(arguments: [nil, "default"]) func theDefaultUserNeedsNoExamination(user: String?) {
    #expect(ReplayTrust(user: user).allowsStamps)
  }
}
