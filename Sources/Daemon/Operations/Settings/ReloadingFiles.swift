// SPDX-License-Identifier: Apache-2.0
import Settings
import Synchronization

/// A value loaded from files, such as a password or a TLS context. It is reloaded when a file
/// changes, and new connections use the new value.
///
/// If the files are unusable, the old value is kept. The failure is reported only after it has
/// lasted a second, because a certificate and its key are not replaced atomically, and an editor
/// may truncate a file before writing it.
package final class ReloadingFiles<Value: Sendable>: WatchedFiles {
  private struct Refusal {
    let state: FileSet.State
    let error: UnusableFile
    /// When the files were last read.
    let since: ContinuousClock.Instant
    var isTold = false
  }

  private struct State {
    var value: Value
    /// The state of the files from which the value was loaded.
    var used: FileSet.State
    var refusal: Refusal?
    var lookedAt = ContinuousClock.now
    var tell: @Sendable (FileNews) -> Void = { _ in }
  }

  /// The pause before refused files are read again, even unchanged: the cause may lie elsewhere,
  /// such as too few descriptors.
  private static var retryPause: Duration { .seconds(5) }

  package let key: String
  package let files: FileSet
  private let checkInterval: Duration
  private let make: @Sendable () throws -> Value
  private let state: Mutex<State>

  /// Reads the files for the first time; throws if they cannot be used. `checkInterval` is the
  /// least time between two checks of their state.
  package init(
    key: String, files: [String], checkInterval: Duration,
    _ make: @escaping @Sendable () throws -> Value
  ) throws {
    self.key = key
    self.files = FileSet(files)
    self.checkInterval = checkInterval
    self.make = make
    let used = self.files.state
    do {
      state = Mutex(State(value: try make(), used: used))
    } catch {
      throw Self.unusable(error, key)
    }
  }

  /// An error that names a file's own key keeps it.
  private static func unusable(_ error: any Error, _ key: String) -> UnusableFile {
    error as? UnusableFile ?? UnusableFile(description: "\(key): \(error)")
  }

  package func telling(_ tell: @escaping @Sendable (FileNews) -> Void) {
    state.withLock { $0.tell = tell }
  }

  /// Also calls `changed` whenever the files have been read again. Call this after `telling`.
  package func onChange(_ changed: @escaping @Sendable () -> Void) {
    state.withLock { state in
      let tell = state.tell
      state.tell = { news in
        tell(news)
        if news == .readAgain { changed() }
      }
    }
  }

  /// The value for a new connection.
  package var value: Value {
    look()
    return state.withLock { $0.value }
  }

  package func look() {
    let (news, tell) = state.withLock { state in
      let isDue = state.lookedAt.duration(to: .now) >= checkInterval
      return (isDue ? look(&state) : nil, state.tell)
    }
    if let news { tell(news) }
  }

  package func readAgain() throws {
    let (news, refusal, tell) = state.withLock { state in
      let news = look(&state, isAsked: true)
      return (news, state.refusal, state.tell)
    }
    if let news { tell(news) }
    if let refusal { throw refusal.error }
  }

  /// - Parameter isAsked: Whether the caller wants to know if the files can be used. Refused files
  ///   are then read again immediately.
  private func look(_ state: inout State, isAsked: Bool = false) -> FileNews? {
    let now = ContinuousClock.now
    state.lookedAt = now
    let found = files.state
    let wasTold = state.refusal?.isTold ?? false
    if found == state.used {
      state.refusal = nil
      return wasTold ? .readAgain : nil
    }
    if let refusal = state.refusal, refusal.state == found, !isAsked {
      let age = refusal.since.duration(to: now)
      if !wasTold, age >= .seconds(1) {
        state.refusal?.isTold = true
        return .refused(refusal.error.reason(of: key))
      }
      guard wasTold, age >= Self.retryPause else { return nil }
    }
    do {
      state.value = try make()
      state.used = found
      state.refusal = nil
      return .readAgain
    } catch {
      // A failure is reported once, even if its reason changes.
      state.refusal = Refusal(
        state: found, error: Self.unusable(error, key), since: now, isTold: wasTold)
      return nil
    }
  }
}

/// ``ReloadingFiles`` with any value.
package protocol WatchedFiles: Sendable {
  /// The key that names the files, such as `redis.tls`.
  var key: String { get }
  /// The files.
  var files: FileSet { get }
  /// Sets the callback for reloads and failures.
  func telling(_ tell: @escaping @Sendable (FileNews) -> Void)
  /// Reads the files if they have changed.
  func look()
  /// Reads the files if they have changed, and throws if they cannot be used.
  func readAgain() throws
}

/// The outcome of rereading files.
package enum FileNews: Sendable, Equatable {
  /// The files were read, and new connections use them.
  case readAgain
  /// The files cannot be used, for this reason. The old value stays in use.
  case refused(String)
}

/// Files that cannot be used: the key that names them, and why.
package struct UnusableFile: Error, CustomStringConvertible {
  /// In one line, which begins with the key.
  package let description: String

  /// The description, without a leading `key: `.
  func reason(of key: String) -> String {
    description.hasPrefix("\(key): ") ? String(description.dropFirst(key.count + 2)) : description
  }

  /// Creates an error with this description.
  package init(description: String) { self.description = description }
}
