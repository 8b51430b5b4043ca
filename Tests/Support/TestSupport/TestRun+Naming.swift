// SPDX-License-Identifier: Apache-2.0
import Testing

extension TestRun {
  /// An error thrown while a seed was running.
  private struct SeedFailure: Error, CustomStringConvertible {
    let seed: UInt64
    let cause: any Error

    var description: String { "HOLDFAST_SEED=\(seed): \(cause)" }
  }

  /// Runs `body` and adds the seed to each issue that it records and to the error that it throws.
  /// A test that takes its seed as an argument does not need this.
  package static func naming(_ seed: UInt64, _ body: @Sendable () async throws -> Void) async throws
  {
    let naming = IssueHandlingTrait.compactMapIssues { issue in
      var issue = issue
      issue.comments.append("HOLDFAST_SEED=\(seed)")
      return issue
    }
    let test = try #require(Test.current)
    do {
      try await naming.provideScope(for: test, testCase: Test.Case.current, performing: body)
    } catch {
      throw SeedFailure(seed: seed, cause: error)
    }
  }

  /// Runs `body` and adds the seed to the error that it throws.
  package static func namingErrors<Result>(_ seed: UInt64?, _ body: () throws -> Result) throws
    -> Result
  {
    do {
      return try body()
    } catch {
      throw seed.map { SeedFailure(seed: $0, cause: error) } ?? error
    }
  }
}
