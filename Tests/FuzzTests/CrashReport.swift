// SPDX-License-Identifier: Apache-2.0
import Foundation
import Glibc
import Synchronization

/// The round of a target that is under way, where a signal's handler finds it.
final class CurrentRound: Sendable {
  static let redis = CurrentRound("redis")
  static let sentinel = CurrentRound("sentinel")
  static let client = CurrentRound("client")
  static let clusterRedis = CurrentRound("cluster redis")
  static let clusterClient = CurrentRound("cluster client")
  static let all = [redis, sentinel, client, clusterRedis, clusterClient]

  let name: StaticString
  private let seed = Atomic<UInt64>(0)
  /// 0: none is.
  private let thread = Atomic<UInt>(0)
  private let beganNanoseconds = Atomic<UInt64>(0)

  private init(_ name: StaticString) { self.name = name }

  func begin(_ seed: UInt64) {
    AlternateStack.provide()
    self.seed.store(seed, ordering: .relaxed)
    beganNanoseconds.store(Self.cpuNanoseconds(CLOCK_THREAD_CPUTIME_ID), ordering: .relaxed)
    thread.store(UInt(pthread_self()), ordering: .releasing)
  }

  /// How long it has computed, in seconds. Time, and not CPU time, says little on a machine that
  /// others use.
  func end() -> Double {
    thread.store(0, ordering: .releasing)
    let began = beganNanoseconds.load(ordering: .relaxed)
    return Double(Self.cpuNanoseconds(CLOCK_THREAD_CPUTIME_ID) - began) / 1e9
  }

  var isHere: Bool { thread.load(ordering: .acquiring) == UInt(pthread_self()) }

  /// Asked by another thread.
  fileprivate func isHanging(after seconds: UInt64) -> Bool {
    let thread = self.thread.load(ordering: .acquiring)
    var clock = clockid_t()
    guard thread != 0, pthread_getcpuclockid(pthread_t(thread), &clock) == 0 else { return false }
    let now = Self.cpuNanoseconds(clock)
    let began = beganNanoseconds.load(ordering: .relaxed)
    return now > began && now - began > seconds * 1_000_000_000
  }

  private static func cpuNanoseconds(_ clock: clockid_t) -> UInt64 {
    var time = timespec()
    clock_gettime(clock, &time)
    return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
  }

  /// Without memory from the heap, without a lock.
  fileprivate func write(_ what: StaticString) {
    Self.write("fuzz ")
    Self.write(name)
    Self.write(what)
    Self.write(" HOLDFAST_SEED=")
    var digits: (UInt64, UInt64, UInt64) = (0, 0, 0)
    var rest = seed.load(ordering: .relaxed)
    withUnsafeMutableBytes(of: &digits) { buffer in
      var start = buffer.count
      repeat {
        start -= 1
        buffer[start] = UInt8(ascii: "0") + UInt8(truncatingIfNeeded: rest % 10)
        rest /= 10
      } while rest > 0
      _ = Glibc.write(2, buffer.baseAddress?.advanced(by: start), buffer.count - start)
    }
    Self.write("\n")
  }

  private static func write(_ text: StaticString) {
    _ = Glibc.write(2, text.utf8Start, text.utf8CodeUnitCount)
  }
}

/// A trap ends the whole process: its seed must be told all the same.
enum CrashReport {
  private static let hangSeconds: UInt64 = 30
  private static let signals = [SIGILL, SIGTRAP, SIGBUS, SIGSEGV, SIGFPE, SIGABRT]

  static func install() { _ = installed }

  private static let installed: Bool = {
    // Made before a handler needs it.
    _ = CurrentRound.all
    for kind in signals {
      var action = sigaction()
      action.__sigaction_handler.sa_handler = { number in
        for target in CurrentRound.all where target.isHere { target.write(": ended by a signal,") }
        // Once more, without us: the process ends as it would have.
        signal(number, SIG_DFL)
        raise(number)
      }
      action.sa_flags = SA_ONSTACK
      sigaction(kind, &action, nil)
    }
    let watch = Thread {
      while true {
        sleep(1)
        for target in CurrentRound.all where target.isHanging(after: hangSeconds) {
          target.write(": hangs,")
          abort()
        }
      }
    }
    watch.start()
    return true
  }()
}

/// Where a handler runs when the stack itself has overflowed.
private enum AlternateStack {
  private static let byteCount = 64 << 10

  /// Threads are few and live on: what is allocated for one stays with it.
  static func provide() {
    var present = stack_t()
    guard sigaltstack(nil, &present) == 0, present.ss_flags & CInt(SS_DISABLE) != 0 else { return }
    var stack = stack_t(
      ss_sp: UnsafeMutableRawPointer.allocate(byteCount: byteCount, alignment: 16), ss_flags: 0,
      ss_size: byteCount)
    sigaltstack(&stack, nil)
  }
}
