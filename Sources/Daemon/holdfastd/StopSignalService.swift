// SPDX-License-Identifier: Apache-2.0
import ServiceLifecycle
import UnixSignals

/// Returns on SIGTERM or SIGINT. Unlike the service group's own handlers, it traps the signals as
/// soon as it is created, so a signal during startup still causes a graceful shutdown.
struct StopSignalService: Service {
  private let signals: UnixSignalsSequence

  init() async { signals = await UnixSignalsSequence(trapping: .sigterm, .sigint) }

  func run() async {
    await cancelWhenGracefulShutdown {
      for await _ in signals { return }
    }
  }
}
