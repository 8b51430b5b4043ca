// SPDX-License-Identifier: Apache-2.0
import NIOCore
import RESP

/// Connections that one command has to itself: behind it, other tasks would wait.
actor ConnectionPool {
  private let configuration: HoldfastClient.Configuration
  private let group: any EventLoopGroup
  private let countMax: Int
  private var idle: [Connection] = []
  private var busy: [Int: Connection] = [:]
  private var used = 0
  private var count = 0
  private var isClosed = false
  /// Tasks that wait for a connection, by the order in which they came.
  private var waiters: [Int: CheckedContinuation<Void, any Error>] = [:]
  private var firstWaiter = 0

  private static let idleMax = 32

  init(_ configuration: HoldfastClient.Configuration, _ group: any EventLoopGroup, countMax: Int) {
    self.countMax = countMax
    self.configuration = configuration
    self.group = group
  }

  /// A reply to a command that may take so much longer than usual.
  func send(_ words: [[UInt8]], waiting wait: Duration) async throws -> RESPValue {
    try await takePlace(within: wait + configuration.replyTimeout)
    defer { freePlace() }
    let connection = try await connection()
    count += 1
    let number = count
    busy[number] = connection
    defer { busy[number] = nil }
    let reply: RESPValue
    do {
      reply = try await connection.sendOrClose(words, waiting: wait)
    } catch {
      // The next task must not wait for a late answer to this one.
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

  // MARK: Places

  private func takePlace(within patience: Duration) async throws {
    guard !isClosed else { throw configuration.closedError }
    guard used >= countMax else {
      used += 1
      return
    }
    guard waiters.count < configuration.requestsMax else {
      throw HoldfastError.overloaded("\(waiters.count) tasks wait for a connection")
    }
    count += 1
    let number = count
    let timeout = Task {
      try await Task.sleep(for: patience)
      giveUp(
        number, HoldfastError.overloaded("all \(countMax) connections are used")
      )
    }
    defer { timeout.cancel() }
    try await withTaskCancellationHandler {
      try await withCheckedThrowingContinuation { waiters[number] = $0 }
    } onCancel: {
      Task { await giveUp(number, CancellationError()) }
    }
  }

  private func giveUp(_ number: Int, _ error: any Error) {
    waiters.removeValue(forKey: number)?.resume(throwing: error)
  }

  /// Leaves a place to whoever has waited longest.
  private func freePlace() {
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
