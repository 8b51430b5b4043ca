// SPDX-License-Identifier: Apache-2.0
import Doctor
import RESP
import Monitor
import Testing

struct PermissionTrialTests {
  private static let permissions = Feature.repointing.permissions(in: .sentinel)
  private static let noDryRun = RESPValue.error("ERR Unknown subcommand 'DRYRUN'")

  @Test(
    arguments: [
      ([.text("OK")], nil), ([.text("User u has no permissions to run 'replicaof'")], .command),
      ([.text("User u has no permissions to access the 'k' key")], .keyOrChannel),
      ([.error("ERR Command 'REPLICAOF' not found")], .absent),
      ([noDryRun, .error("ERR Invalid master port")], nil),
      ([noDryRun, .error("NOPERM this user has no permissions to run 'replicaof'")], .command),
      ([noDryRun, .error("NOPERM No permissions to access a key")], .keyOrChannel),
      ([noDryRun, .error("ERR unknown command 'REPLICAOF'")], .absent),
    ] as [([RESPValue], DeniedPermission.Cause?)])
  func theTrialIsSentOnlyWithoutADryRun(replies: [RESPValue], cause: DeniedPermission.Cause?) async
  {
    var (remaining, sent) = (replies[...], [String]())
    let deniedPermissions = await PermissionTrials.deniedPermissions(
      of: Self.permissions, user: "u"
    ) { commands in
      sent += commands.compactMap(\.first)
      return remaining.popFirst().map { [$0] } ?? []
    }
    #expect(deniedPermissions.first?.cause == cause)
    #expect(sent == Array(["ACL", "REPLICAOF"].prefix(replies.count)))
  }

  @Test func anUnansweredTrialThrows() async {
    struct Timeout: Error {}
    await #expect(throws: Timeout.self) {
      try await PermissionTrials.deniedPermissions(of: Self.permissions, user: "u") { _ in
        throw Timeout()
      }
    }
  }
}
