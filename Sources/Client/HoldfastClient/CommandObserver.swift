// SPDX-License-Identifier: Apache-2.0
import RESP

/// Receives a report of each completed command, for logs, metrics or traces.
public struct CommandObserver: Sendable {
  let note: @Sendable (CommandReport) -> Void

  /// Creates an observer.
  ///
  /// - Parameter note: Receives each report. It runs in the task that sent the command, so it must
  ///   not block.
  public init(_ note: @escaping @Sendable (CommandReport) -> Void) { self.note = note }
}

/// The outcome of a command. It contains no session id, secret or data.
public struct CommandReport: Sendable, Equatable {
  /// The command's name, such as `SESSION.GET`.
  public let name: String
  /// The command's duration, including any wait for a connection or a master.
  public let duration: Duration
  /// `OK`, `CANCELLED`, or the error code (``HoldfastError/word``).
  public let outcome: String
  /// Whether the command failed. Expected outcomes such as `NOSESSION` are not failures.
  public let isFailure: Bool

  init(_ command: [UInt8], _ duration: Duration, _ error: (any Error)?) {
    // Keeps arguments out of logs even if the caller passed a whole command line as the name.
    name = String(decoding: command.prefix { $0 == 0x2e || $0 >= 0x41 }.prefix(32), as: UTF8.self)
      .uppercased()
    self.duration = duration
    switch error {
    case nil: (outcome, isFailure) = ("OK", false)
    case let error as HoldfastError: (outcome, isFailure) = (error.word, error.isFailure)
    default: (outcome, isFailure) = ("CANCELLED", false)
    }
  }
}

extension HoldfastClient {
  /// Runs a command, reports it to the observers and throws if the reply is an error.
  func observed(
    _ command: [[UInt8]], _ ask: () async throws -> RESPValue
  ) async throws -> RESPValue {
    guard !configuration.observers.isEmpty else { return try Self.value(try await ask()) }
    let begin = ContinuousClock.now
    let outcome: Result<RESPValue, any Error>
    var failure: (any Error)?
    do {
      outcome = .success(try Self.value(try await ask()))
    } catch {
      outcome = .failure(error)
      failure = error
    }
    let report = CommandReport(command.first ?? [], begin.duration(to: .now), failure)
    for observer in configuration.observers { observer.note(report) }
    return try outcome.get()
  }
}
