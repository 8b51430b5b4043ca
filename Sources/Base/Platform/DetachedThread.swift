// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A dedicated thread for work that blocks, or that must not wait for other work.
package enum DetachedThread {
  /// A thread could not be started.
  package struct Failure: Error, Sendable, CustomStringConvertible {
    /// The result of `pthread_create(3)`.
    package let code: CInt
    /// A message with the reason.
    package var description: String {
      "cannot start a thread: \(String(cString: strerror(code)))"
    }
  }

  private final class Body: Sendable {
    let run: @Sendable () -> Void

    init(_ run: @escaping @Sendable () -> Void) { self.run = run }
  }

  /// Runs the body on a thread that ends with it.
  ///
  /// - Parameter takesSignals: False for a daemon's threads: signals belong to its main thread, and
  ///   a closed pipe is an error code, not the end of the process. True where the body starts
  ///   processes, as these inherit the signal mask.
  package static func start(
    takesSignals: Bool = false, _ body: @escaping @Sendable () -> Void
  ) throws(Failure) {
    var before = sigset_t()
    if !takesSignals {
      var signals = sigset_t()
      sigfillset(&signals)
      pthread_sigmask(SIG_SETMASK, &signals, &before)
    }
    defer { if !takesSignals { pthread_sigmask(SIG_SETMASK, &before, nil) } }
    var thread = pthread_t()
    let argument = Unmanaged.passRetained(Body(body))
    let code = pthread_create(
      &thread, nil,
      { argument in
        guard let argument else { return nil }
        Unmanaged<Body>.fromOpaque(argument).takeRetainedValue().run()
        return nil
      }, argument.toOpaque())
    guard code == 0 else {
      argument.release()
      throw Failure(code: code)
    }
    pthread_detach(thread)
  }
}
