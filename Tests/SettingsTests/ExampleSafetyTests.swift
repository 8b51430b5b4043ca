// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

struct ExampleSafetyTests {
  /// The session handler of phpredis 5 reconnects without `SELECT`, then overwrites the session.
  @Test func noSavePathSelectsADatabase() throws {
    let lines = try Project.pages().flatMap { try Project.text($0).split(separator: "\n") }
    let paths = lines.filter { $0.contains("session.save_path =") }
    #expect(!paths.isEmpty && paths.filter { $0.contains("database=") } == [])
  }
}
