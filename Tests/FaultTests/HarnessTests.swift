// SPDX-License-Identifier: Apache-2.0
import Foundation
import RedisLab
import Synchronization
import TestSupport
import Testing

@Suite("The fault tests' scheduling and rerun rules", .realTime)
struct HarnessTests {
  /// A machine whose stalls the test controls.
  private final class Machine: Sendable {
    private let stalls = Atomic(0)
    private let started = Atomic(0)
    let slots = Slots(waiting: 1, cpuBound: 1)

    var attempts: Int { started.load(ordering: .relaxed) }

    func stall() { stalls.add(1, ordering: .relaxed) }

    /// Runs `body` like a fault test, passing it the number of the attempt.
    func run(_ body: @Sendable (Int) async throws -> Void) async throws {
      let trait = FaultTestTrait(
        slots: slots, stallCount: { self.stalls.load(ordering: .relaxed) }, log: { _ in })
      try await trait.provideScope(for: #require(Test.current), testCase: .current) {
        try await body(started.add(1, ordering: .relaxed).newValue)
      }
    }
  }

  private actor Running {
    private var workloads: [Workload] = []

    func add(_ workload: Workload) -> [Workload] {
      workloads.append(workload)
      return workloads
    }

    func removeOne() { workloads.removeLast() }
  }

  @Test("A deadline missed during a stall causes a rerun")
  func deadlineDuringStall() async throws {
    let machine = Machine()
    try await machine.run { attempt in
      guard attempt == 1 else { return }
      machine.stall()
      expectInTime(false, "deadline")
    }
    #expect(machine.attempts == 2)
  }

  @Test("A duplicate during a stall fails the test, even together with a missed deadline")
  func duplicateDuringStall() async throws {
    let machine = Machine()
    let recorded = try await Topology.withSingle { lab in
      try await lab.initialMaster.query(["SET", "n", "2"])
      return try await Self.issues {
        try await machine.run { _ in
          machine.stall()
          var history = History()
          history.counters["n"] = History.Counter(acknowledged: [.now])
          history.longestWait = .seconds(40)
          try await history.verify(at: lab.initialMaster)
        }
      }
    }
    #expect(recorded.count == 1 && recorded.first?.error == nil)
    #expect(machine.attempts == 1)
  }

  @Test("The settings decide whether a lost write or UNREPLICATED can be excused")
  func allowances() async throws {
    try await Topology.withSingle { lab in
      let (node, now) = (lab.initialMaster, ContinuousClock.now)
      for isOn in [true, false] {
        let guarantees = Guarantees(isReplicated: isOn, isInSync: isOn)
        let lost = History(guarantees: guarantees, counters: ["n": .init(acknowledged: [now])])
        let losses = try await Self.issues { try await lost.verify(at: node, excused: [now...now]) }
        #expect(losses.isEmpty == !isOn)
        let unreplicated = History(guarantees: guarantees, errorCounts: ["UNREPLICATED": 1])
        for mayLackReplicas in [true, false] {
          let errors = try await Self.issues {
            try await unreplicated.verify(at: node, mayLackReplicas: mayLackReplicas)
          }
          #expect(errors.isEmpty == (isOn && mayLackReplicas))
        }
      }
    }
  }

  @Test("A thrown timeout fails the test, even during a stall")
  func errorDuringStall() async throws {
    let machine = Machine()
    await #expect(throws: LabError.timeout("a value")) {
      try await machine.run { _ in
        machine.stall()
        throw LabError.timeout("a value")
      }
    }
    #expect(machine.attempts == 1)
  }

  @Test("A task's error is kept although the test throws another one")
  func errorOfATask() async throws {
    let recorded = try await Self.issues {
      _ = try? await withThrowingTaskGroup(of: Void.self) { tasks in
        tasks.addWatchedTask { throw LabError.failed("the cause") }
        _ = await tasks.nextResult()
        throw LabError.timeout("a consequence")
      }
    }
    #expect(recorded.map { "\($0)".contains("the cause") } == [true])
  }

  @Test("A thrown error is saved with the logs")
  func errorBesideLogs() async throws {
    let reports = Held<[String]>([])
    let trait = FaultTestTrait(log: { reports.value.append($0) })
    let test = try #require(Test.current)
    await #expect(throws: LabError.self) {
      try await trait.provideScope(for: test, testCase: .current) {
        try await withFixed { _, _ in throw LabError.failed("the cause") }
      }
    }
    let words = reports.value.flatMap { $0.split(whereSeparator: \.isWhitespace) }
    let directory = try #require(words.first { $0.hasPrefix(".build/fault-logs/") }).dropLast()
    defer { try? FileManager.default.removeItem(atPath: String(directory)) }
    #expect(
      try String(contentsOfFile: directory + "/failures.txt", encoding: .utf8).contains("the cause")
    )
  }

  @Test("A stall while the test is queued excuses nothing")
  func stallWhileQueued() async throws {
    let machine = Machine()
    let (isOccupied, isQueued) = (Flag(), Flag())
    async let occupant: Void = machine.slots.run(.waiting) {
      isOccupied.set()
      try await eventually("a queued test") { isQueued.isSet }
      machine.stall()
    }
    try await eventually("an occupied slot") { isOccupied.isSet }
    let recorded = try await Self.issues {
      isQueued.set()
      try await machine.run { _ in expectInTime(false, "deadline") }
    }
    try await occupant
    #expect(recorded.count == 1 && machine.attempts == 1)
  }

  @Test("The third missed deadline fails the test")
  func repeatedStalls() async throws {
    let machine = Machine()
    let recorded = try await Self.issues {
      try await machine.run { _ in
        machine.stall()
        expectInTime(false, "deadline")
      }
    }
    #expect(recorded.count == 1 && machine.attempts == 3)
  }

  @Test("Workloads never overlap or exceed their limits, and nested calls do not deadlock")
  func workloads() async throws {
    let slots = Slots(waiting: 3, cpuBound: 2)
    let running = Running()
    let finished = await withTaskGroup(of: Void.self) { group in
      for index in 0..<60 {
        let workload = index % 3 == 0 ? Workload.cpuBound : .waiting
        group.addTask {
          await slots.run(workload) {
            let current = await running.add(workload)
            #expect(current.allSatisfy { $0 == workload })
            #expect(current.count <= (workload == .waiting ? 3 : 2))
            await slots.run(.waiting) { await Task.yield() }
            await running.removeOne()
          }
        }
      }
      return await group.reduce(0) { count, _ in count + 1 }
    }
    #expect(finished == 60)
  }

  /// The issues that `body` records. They do not fail the current test.
  static func issues(
    _ body: @Sendable () async throws -> Void
  ) async throws -> [Issue] {
    let issues = Held<[Issue]>([])
    let collector = IssueHandlingTrait.filterIssues { issue in
      issues.value.append(issue)
      return false
    }
    try await collector.provideScope(
      for: #require(Test.current), testCase: .current, performing: body)
    return issues.value
  }
}
