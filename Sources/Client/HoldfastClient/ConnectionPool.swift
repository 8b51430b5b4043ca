// SPDX-License-Identifier: Apache-2.0
import NIOCore
import RESP

/// Lends a connection to one command at a time, for commands that would delay others.
actor ConnectionPool {
  private let configuration: HoldfastClient.Configuration
  private let group: any EventLoopGroup
  private let countMax: Int
  private var idle: [Connection] = []
  private var busy: [Int: Connection] = [:]
  private var used = 0
  private var count = 0
  private var isClosed = false
  /// The tasks that wait for a connection, keyed by arrival order.
  private var waiters: [Int: CheckedContinuation<Void, any Error>] = [:]
  private var firstWaiter = 0

  private static let idleMax = 32

  init(_ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup, countMax: Int) {
    self.countMax = countMax
    self.configuration = configuration
    self.group = group
  }

  /// Sends a command on a dedicated connection. `wait` extends the reply timeout.
  func send(_ words: [[UInt8]], waiting wait: Duration) async throws -> RESPValue {
    try await reserve(within: wait + configuration.replyTimeout)
    defer { release() }
    let connection = try await connection()
    count += 1
    let number = count
    busy[number] = connection
    defer { busy[number] = nil }
    let reply: RESPValue
    do {
      reply = try await connection.sendOrClose(words, waiting: wait)
    } catch {
      // The next task must not receive this command's late reply.
      connection.close()
      throw Task.isCancelled ? CancellationError() : error
    }
    if idle.count < Self.idleMax, !isClosed { idle.append(connection) } else { connection.close() }
    return reply
  }

  private func connection() async throws -> Connection {
    while let known = idle.popLast() {
      if known.isOpen { return known }
    }
    let connection = try await Connection.open(configuration, group)
    guard !isClosed else {
      connection.close()
      throw configuration.closedError
    }
    return connection
  }

  // MARK: Admission

  private func reserve(within limit: Duration) async throws {
    guard !isClosed else { throw configuration.closedError }
    guard used >= countMax else {
      used += 1
      return
    }
    guard waiters.count < configuration.requestsMax else {
      throw HoldfastError.overloaded(
        "\(waiters.count) tasks are waiting for a connection; raise Configuration.requestsMax")
    }
    count += 1
    let number = count
    let timeout = Task {
      try await Task.sleep(for: limit)
      fail(
        number,
        HoldfastError.overloaded("timed out waiting for one of \(countMax) busy connections")
      )
    }
    defer { timeout.cancel() }
    try await withTaskCancellationHandler {
      try await withCheckedThrowingContinuation { waiters[number] = $0 }
    } onCancel: {
      Task { await fail(number, CancellationError()) }
    }
  }

  private func fail(_ number: Int, _ error: any Error) {
    waiters.removeValue(forKey: number)?.resume(throwing: error)
  }

  /// Passes the reservation to the task that has waited longest, if there is one.
  private func release() {
    while !waiters.isEmpty {
      firstWaiter += 1
      if let waiter = waiters.removeValue(forKey: firstWaiter) { return waiter.resume() }
    }
    firstWaiter = count
    used -= 1
  }

  func close() {
    isClosed = true
    for connection in idle + busy.values { connection.close() }
    idle = []
    for waiter in waiters.values { waiter.resume(throwing: configuration.closedError) }
    waiters = [:]
  }
}
