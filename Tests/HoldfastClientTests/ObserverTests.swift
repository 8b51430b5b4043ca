// SPDX-License-Identifier: Apache-2.0
import Synchronization
import Testing

@testable import HoldfastClient

/// What logs, metrics and traces are told, and what they must never be told.
@Suite struct ObserverTests {
  private final class Notes: Sendable {
    let reports = Mutex<[CommandReport]>([])
  }

  @Test func observerReceivesFailedCommand() async throws {
    let notes = Notes()
    var configuration = HoldfastClient.Configuration()
    configuration.path = "/nowhere/holdfast.sock"
    configuration.observers = [
      CommandObserver { note in notes.reports.withLock { $0.append(note) } }
    ]
    let client = HoldfastClient(configuration)
    await #expect(throws: HoldfastError.self) { try await client.activeCount() }
    let reports = notes.reports.withLock { $0 }
    #expect(reports.map(\.name) == ["SESSION.STATS"])
    #expect(reports.map(\.outcome) == ["UNREACHABLE"])
    #expect(reports.allSatisfy { $0.isFailure })
  }

  @Test func aReportHoldsNoArgument() {
    let cases: [(String, (any Error)?, String, String, Bool)] = [
      ("session.get", nil, "SESSION.GET", "OK", false),
      ("GET secret", nil, "GET", "OK", false),
      ("GET", CancellationError(), "GET", "CANCELLED", false),
      ("GET", HoldfastError(reply: "NOSESSION none"), "GET", "NOSESSION", false),
      ("GET", HoldfastError(reply: "NOMASTER since 3 s"), "GET", "NOMASTER", true),
      ("GET", HoldfastError(reply: "WRONGTYPE of a key"), "GET", "WRONGTYPE", true),
      ("GET", HoldfastError(reply: "a1b2c3 says a script"), "GET", "ERR", true),
    ]
    for (command, error, name, outcome, isFailure) in cases {
      let report = CommandReport(Array(command.utf8), .seconds(1), error)
      #expect(report.name == name && report.outcome == outcome && report.isFailure == isFailure)
    }
  }
}
